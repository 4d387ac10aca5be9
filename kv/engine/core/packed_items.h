// The items of a page in one piece of memory. A page is made on one thread and given back on
// another: with a piece for each key and value both would wait for each other in malloc.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/command/codec/lifetime_word.h"

namespace cairn::kv {

class PackedItems {
 public:
  /// Valid until the next one is added.
  struct View {
    std::string_view key, value;
    Revision create_revision = 0, mod_revision = 0;
    std::uint64_t version = 0;
    std::uint64_t lease = 0;  // a lifetime word

    Item item() const {
      return {std::string(key), std::string(value),   create_revision,   mod_revision,
              version,          lease_in_word(lease), ttl_in_word(lease)};
    }
    /// Like item(), but into the memory that `out` has already.
    void copy_to(Item& out) const {
      out.key.assign(key);
      out.value.assign(value);
      out.create_revision = create_revision;
      out.mod_revision = mod_revision;
      out.version = version;
      out.lease = lease_in_word(lease);
      out.ttl = ttl_in_word(lease);
    }
  };

  /// `count` more, of about `bytes` together: spares the growing.
  void reserve(std::size_t count, std::size_t bytes) {
    places_.reserve(places_.size() + count);
    bytes_.reserve(bytes_.size() + bytes);
  }
  void add(const View& item) {
    places_.push_back({bytes_.size(), item.key.size(), item.value.size(), item.create_revision,
                       item.mod_revision, item.version, item.lease});
    bytes_.append(item.key).append(item.value);
  }

  std::chrono::milliseconds ttl_of(std::size_t i) const { return ttl_in_word(places_[i].lease); }
  void set_ttl(std::size_t i, std::chrono::milliseconds ttl) { places_[i].lease = ttl_word(ttl); }

  std::size_t size() const { return places_.size(); }
  bool empty() const { return places_.empty(); }
  View operator[](std::size_t i) const {
    const Place& p = places_[i];
    const std::string_view both = std::string_view(bytes_).substr(p.at, p.key_size + p.value_size);
    return {both.substr(0, p.key_size),
            both.substr(p.key_size),
            p.create_revision,
            p.mod_revision,
            p.version,
            p.lease};
  }

 private:
  struct Place {
    std::size_t at, key_size, value_size;  // in bytes_: the key, then the value
    Revision create_revision, mod_revision;
    std::uint64_t version;
    LeaseId lease;
  };

  std::vector<Place> places_;
  std::string bytes_;
};

}  // namespace cairn::kv
