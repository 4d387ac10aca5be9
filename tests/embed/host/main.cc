// A program whose global state is unusual. linking_test.py also compiles it with unusual options.
#include <cairn/kv/restore.h>
#include <cairn/kv/store.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#include <clocale>
#include <cstdio>
#include <filesystem>
#include <locale>
#include <string>

namespace {

using namespace cairn::kv;

void require(bool holds, const std::string& what) {
  if (holds) return;
  std::fprintf(stderr, "failed: %s\n", what.c_str());
  std::exit(1);
}

struct GermanNumbers : std::numpunct<char> {
  char do_decimal_point() const override { return ','; }
  char do_thousands_sep() const override { return '.'; }
  std::string do_grouping() const override { return "\3"; }
};

void change_global_state() {
  std::locale::global(std::locale(std::locale::classic(), new GermanNumbers));
  (void)std::setlocale(LC_ALL, "de_DE.UTF-8");  // if it is installed
  ::umask(0377);
  ::setenv("TZ", "right/Pacific/Kiritimati", 1);
  ::tzset();
}

void write_and_look(Store& store) {
  const HeldLease lease = store.hold_lease().value();
  store.put("leased", "v", {.lease = lease.id()}).value();
  const auto add = [](Transaction& t) { t.put("n", t.number("n") + 1'234'567.0).result("added"); };
  require(store.transact(add).value().result == "added", "a transaction returns its result");
  require(store.get("n").value()->value == "1234567", "a number is stored as plain digits");
  store.compact().value();
  for (const Sample& sample : store.metrics())
    require(sample.labels.find("le=\"0,") == std::string::npos, "a point in " + sample.labels);
}

}  // namespace

int main() {
  namespace fs = std::filesystem;
  change_global_state();
  {
    auto store = Store::open({.data_dir = "deep/data"}).value();
    write_and_look(store);
  }
  for (const fs::directory_entry& entry : fs::recursive_directory_iterator("deep")) {
    const fs::perms needed = entry.is_directory() ? fs::perms::owner_all
                                                  : fs::perms::owner_read | fs::perms::owner_write;
    require(entry.status().permissions() == needed, "the rights of " + entry.path().string());
  }
  require(verify_directory("deep/data").value().findings.empty(), "the directory is sound");
  auto store = Store::open({.data_dir = "deep/data", .create_if_missing = false}).value();
  require(store.scan({.count_only = true}).value().count == 1, "the store opens again");
  std::puts("ok");
}
