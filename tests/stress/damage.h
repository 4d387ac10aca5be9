// Flips bits in the files of a running node.
#pragma once

#include <string>

#include "cairn/kv/store.h"
#include "tests/stress/shape.h"

namespace cairn::stress {

/// Flips a bit in each of the database's files with that extension, unless the node has begun to
/// set its data aside. In a file that has `key`, the bit is one of that key's; it may be empty.
void flip_bits(const std::string& directory, const char* extension, const std::string& key,
               Dice& dice);
/// Damages the record of a deleted value, and fails unless the store goes on with all other values.
/// No history, snapshot or backup may need that value.
void damage_a_dead_value(kv::Store& store, const std::string& directory, Dice& dice);

}  // namespace cairn::stress
