// Compressed backups. They are apart from kv/key_value/backup.cc, so that a client needs no Snappy.
#include <utility>

#include "cairn/kv/store.h"
#include "kv/backup/backup_compression.h"

namespace cairn::kv {
namespace {

class CompressedStream final : public BackupStream {
 public:
  explicit CompressedStream(std::shared_ptr<BackupStream> plain) : plain_(std::move(plain)) {}

  void async_next(Callback<std::optional<std::string>> done) override {
    plain_->async_next([compressor = compressor_,
                        done = std::move(done)](Result<std::optional<std::string>> piece) {
      if (piece)
        if (std::optional<std::string>& bytes = *piece) bytes = compressor->compress(*bytes);
      done(std::move(piece));
    });
  }

 private:
  const std::shared_ptr<BackupStream> plain_;
  const std::shared_ptr<BackupCompressor> compressor_ = std::make_shared<BackupCompressor>();
};

}  // namespace

std::shared_ptr<BackupStream> compressed(std::shared_ptr<BackupStream> backup) {
  return std::make_shared<CompressedStream>(std::move(backup));
}

Result<void> Store::backup(const std::function<bool(std::string_view)>& take,
                           const BackupOptions& options) {
  if (!options.compress) return backup(take);
  BackupCompressor compressor;
  return backup([&](std::string_view piece) { return take(compressor.compress(piece)); });
}

}  // namespace cairn::kv
