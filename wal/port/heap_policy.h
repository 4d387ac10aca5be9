// How the allocator treats freed memory. Only executables choose that, since they own the heap.
#pragma once

namespace cairn::port {

/// Makes freed pages go back to the system at once, which costs page faults. It must be called
/// before the first thread starts.
void keep_heap_small() noexcept;

}  // namespace cairn::port
