// LevelDB builds itself without RTTI, and then lacks the type information that a derived class
// refers to. So our classes derive from its interfaces through LevelDbBase, for which
// leveldb_base.cc supplies that information.
//
// Compiling those classes without RTTI would also strip it from the standard templates that they
// share with the program, which breaks the program's sanitizers.
#pragma once

#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/write_batch.h>

namespace cairn::kv {

template <class Interface>
class LevelDbBase : public Interface {
 public:
  ~LevelDbBase() override;

 private:
  /// Never called. It throws, because even without RTTI a compiler emits the type information of
  /// what is thrown.
  static void emit_type_information();
};

extern template class LevelDbBase<leveldb::DB>;
extern template class LevelDbBase<leveldb::Env>;
extern template class LevelDbBase<leveldb::FileLock>;
extern template class LevelDbBase<leveldb::Logger>;
extern template class LevelDbBase<leveldb::RandomAccessFile>;
extern template class LevelDbBase<leveldb::SequentialFile>;
extern template class LevelDbBase<leveldb::WritableFile>;
extern template class LevelDbBase<leveldb::WriteBatch::Handler>;

/// The base of our wrapper of leveldb::DB. Fedora's LevelDB adds two pure virtual methods to that
/// interface, which Cairn never calls. They have no `override`, since other systems lack them.
class DbWrapper : public LevelDbBase<leveldb::DB> {
 public:
  void SuspendCompactions() {}  // NOLINT(readability-identifier-naming)
  void ResumeCompactions() {}   // NOLINT(readability-identifier-naming)
};

}  // namespace cairn::kv
