// This file is compiled without RTTI, so it must use no other template or inline function.
#include "kv/engine/storage/leveldb/leveldb_base.h"

namespace cairn::kv {

template <class Interface>
LevelDbBase<Interface>::~LevelDbBase() = default;

template <class Interface>
void LevelDbBase<Interface>::emit_type_information() {
  throw static_cast<LevelDbBase*>(nullptr);  // NOLINT: only the pointer's type matters
}

template class LevelDbBase<leveldb::DB>;
template class LevelDbBase<leveldb::Env>;
template class LevelDbBase<leveldb::FileLock>;
template class LevelDbBase<leveldb::Logger>;
template class LevelDbBase<leveldb::RandomAccessFile>;
template class LevelDbBase<leveldb::SequentialFile>;
template class LevelDbBase<leveldb::WritableFile>;
template class LevelDbBase<leveldb::WriteBatch::Handler>;

}  // namespace cairn::kv
