// Implements KeyValue::backup() and async_backup(). They begin a backup with a BeginBackupRequest,
// and then fetch its bytes with one BackupPieceRequest after another.
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "cairn/kv/key_value.h"
#include "kv/key_value/waiting.h"

namespace cairn::kv {
namespace {

class RequestedBackup final : public BackupStream {
 public:
  RequestedBackup(const KeyValue& kv, const BackupHandle& begun)
      : kv_(kv), next_{.node = begun.node, .handle = begun.handle} {}
  RequestedBackup(const RequestedBackup&) = delete;
  RequestedBackup& operator=(const RequestedBackup&) = delete;
  /// Tells the node to drop a backup that was not read to its end, because a node keeps only a few
  /// open at a time.
  ~RequestedBackup() override {
    next_.abandon = true;
    if (!state_->whole) calls::inner_of(kv_).async_ask(next_, nullptr);
  }

  void async_next(Callback<std::optional<std::string>> done) override {
    // After an error, the node may have sent a piece that never arrived, and going on would leave a
    // gap in the backup. So later requests leave out the backup's handle, which makes the node
    // refuse them.
    const BackupPieceRequest asked = state_->broken ? BackupPieceRequest{next_.node} : next_;
    kv_.async_ask(asked, [state = state_,
                          done = calls::or_dropped(std::move(done))](Result<BackupPiece> piece) {
      state->whole = piece && !piece->bytes;
      if (piece) return done(std::move(piece->bytes));
      state->broken = true;
      done(piece.error());
    });
  }

 private:
  struct State {
    std::atomic<bool> whole{false}, broken{false};
  };

  KeyValue kv_;
  BackupPieceRequest next_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace

void KeyValue::async_backup(Callback<std::shared_ptr<BackupStream>> done) {
  async_ask(BeginBackupRequest{}, [kv = *this, done = calls::or_dropped(std::move(done))](
                                      const Result<BackupHandle>& begun) {
    if (!begun) return done(begun.error());
    done(std::shared_ptr<BackupStream>(std::make_shared<RequestedBackup>(kv, *begun)));
  });
}

Result<void> KeyValue::backup(const std::function<bool(std::string_view)>& take) {
  using Piece = std::optional<std::string>;
  const Result<BackupHandle> begun = ask(BeginBackupRequest{});
  if (!begun) return begun.error();
  RequestedBackup stream(*this, *begun);
  for (;;) {
    const Result<Piece> next = calls::wait_for<Piece>(
        *driver_, [&stream](Callback<Piece>&& done) { stream.async_next(std::move(done)); });
    if (!next) return next.error();
    const Piece& piece = *next;
    if (!piece) return {};
    if (!take(*piece)) return Error(Errc::kBadRequest, "the backup was ended by its caller");
  }
}

}  // namespace cairn::kv
