
#include <gtest/gtest.h>

#include "http/text/encodings.h"

namespace cairn::http {
namespace {

TEST(Base64, Encode_EveryRemainder) {
  EXPECT_EQ(encode_base64(""), "");
  EXPECT_EQ(encode_base64("f"), "Zg==");
  EXPECT_EQ(encode_base64("fo"), "Zm8=");
  EXPECT_EQ(encode_base64("foo"), "Zm9v");
  EXPECT_EQ(encode_base64("\xff\xfe\xfd"), "//79");
}

TEST(Base64, Decode_WhatWasEncoded_Same) {
  std::string bytes;
  for (int i = 0; i < 300; ++i) {
    EXPECT_EQ(decode_padded_base64(encode_base64(bytes)), bytes);
    bytes += static_cast<char>(i * 7);
  }
}

TEST(Base64, Decode_NoBase64_Refused) {
  for (const char* bad :
       {"Zg", "Zg=", "Z===", "Zm9v!", "Zm 9", "=Zm9", "Zm9v    ", "Zg= ", "====", "-_8="}) {
    EXPECT_FALSE(decode_padded_base64(bad)) << bad;
  }
}

}  // namespace
}  // namespace cairn::http
