#include "kv/store/scheduled_backups/full_backup_job.h"

#include <utility>
#include <vector>

#include "kv/offline/backups/backup_folder.h"

namespace cairn::kv {
namespace {

constexpr int kBackupAttemptsMax = 3;

}  // namespace

FullBackupJob::FullBackupJob(ScheduleContext& context, Terms terms)
    : context_(context), terms_(std::move(terms)) {
  if (terms_.offered.empty()) return;
  const std::string path = dir_ + '/' + terms_.offered;
  verifying_.work(seams_, std::bind_front(verify_backup_file, std::ref(seams_.files()), path,
                                          stop_.get_token()));
}

std::optional<Result<BackupStatus>> FullBackupJob::step() {
  if (const Result<void> advanced = advance(); !advanced) {
    drop_file();
    return advanced.error();
  }
  if (is_done_) return file_;
  return std::nullopt;
}

Result<void> FullBackupJob::advance() {
  if (terms_.offered.empty() && attempts_ == 0) return begin_file();
  if (const auto begun = beginning_.take()) {
    if (!*begun) return begun->error();
    // The handle by which the node streams the backup is also the id in the backup's header. Change
    // files that are closed from now on record that id, which proves to a restore that they are of
    // the backup's timeline.
    context_.begun_id = handle_ = (*begun)->handle;
    reading_.ask(seams_, BackupPieceRequest{.handle = handle_});
  } else if (const auto piece = reading_.take()) {
    return write(*piece);
  } else if (const auto whole = verifying_.take()) {
    if (!*whole) return attempts_ == 0 ? begin_file() : whole->error();
    const BackupHeader& header = (*whole)->header;
    is_new_ = attempts_ != 0;
    file_ = {header.wall_ms, context_.view.node,
             dir_ + '/' + full_backup_name(header.cluster, header.wall_ms), (*whole)->bytes};
    if (!terms_.replaced.empty() && !file_.file.ends_with(terms_.replaced))
      (void)seams_.files().remove(dir_ + '/' + terms_.replaced);
    shipping_.work(seams_, std::bind_front(ship_file, plan_, file_.file, stop_.get_token()));
  } else if (const auto shipped = shipping_.take()) {
    if (*shipped && !is_new_ && terms_.needs_new_file) return begin_file();
    is_done_ = true;
    return *shipped;
  }
  return {};
}

Result<void> FullBackupJob::begin_file() {
  ++attempts_;
  if (auto made = make_backup_directory(seams_.files(), dir_); !made) return made;
  if (context_.written_ms == 0)
    if (auto spared = spare_unrecorded_backups(context_, dir_, context_.view.full); !spared)
      return spared;
  auto file = seams_.files().open(part_, wal::OpenMode::kCreateTruncate);
  if (!file) return backup_io_error("create " + part_, file.error());
  out_ = std::make_shared<wal::FileAppender>(std::move(*file));
  beginning_.ask(seams_, BeginBackupRequest{});
  return {};
}

Result<void> FullBackupJob::write(const Result<BackupPiece>& piece) {
  if (!piece) {
    // A backup streams some partitions from other nodes. If one of those dies or leaves midway, the
    // stream cannot continue, but a new backup can read other replicas. So start again.
    const bool may_pass = piece.error().code == Errc::kNoLeader && out_->size() > 0;
    return may_pass && attempts_ < kBackupAttemptsMax ? begin_file() : piece.error();
  }
  const std::optional<std::string>& bytes = piece->bytes;
  if (!bytes) {
    seal_file();
  } else if (const BackupRoom room(context_, dir_); room.takes(bytes->size(), terms_.frees_room)) {
    reading_.ask(seams_, BackupPieceRequest{.handle = handle_});
    if (const auto written = out_->append(*bytes); !written)
      return backup_io_error("write " + part_, written.error());
  } else {
    return room.refusal();
  }
  return {};
}

void FullBackupJob::seal_file() {
  handle_ = 0;
  verifying_.work(
      seams_,
      [&seams = seams_, out = std::move(out_), part = part_, dir = dir_, is_extra = terms_.is_extra,
       stop = stop_.get_token()]() -> Result<BackupSummary> {
        if (const auto synced = out->file().sync(); !synced)
          return backup_io_error("write " + part, synced.error());
        Result<BackupSummary> whole = verify_backup_file(seams.files(), part, stop);
        if (!whole) return whole;
        const std::string name = full_backup_name(whole->header.cluster, whole->header.wall_ms);
        std::vector<std::string> marks;
        if (is_extra) marks.push_back(dir + '/' + extra_mark_name(name));
        marks.push_back(dir + '/' + unrecorded_mark_name(name));
        for (const std::string& mark : marks)
          if (const auto made = seams.files().open(mark, wal::OpenMode::kCreate); !made)
            return backup_io_error("create " + mark, made.error());
        if (auto named = name_backup_file(seams, part, dir, name); !named) return named.error();
        return whole;
      });
}

void FullBackupJob::drop_file() {
  out_.reset();
  (void)seams_.files().remove(part_);
  if (handle_ != 0)
    reading_.ask(seams_, BackupPieceRequest{.handle = std::exchange(handle_, 0), .abandon = true});
  reading_.forget();
}

}  // namespace cairn::kv
