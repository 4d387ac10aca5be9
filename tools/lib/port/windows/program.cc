#include "tools/lib/port/program.h"

#include <corecrt_startup.h>
#include <fcntl.h>
#include <io.h>

#include <cstdio>
#include <cstdlib>

#include "tools/lib/port/service_manager.h"
#include "wal/port/windows/win32.h"

namespace cairn::tools {

/// The arguments of main() are in the user's code page, which lacks most characters.
std::vector<std::string> program_arguments(int argc, char** argv) {
  if (::_configure_wide_argv(_crt_argv_unexpanded_arguments) != 0) return {argv + 1, argv + argc};
  std::vector<std::string> arguments;
  for (wchar_t** word = *::__p___wargv() + 1; *word != nullptr; ++word)
    arguments.push_back(port::to_utf8(*word));
  return arguments;
}

void prepare_standard_streams() {
  for (std::FILE* const stream : {stdin, stdout, stderr})
    if (::_fileno(stream) >= 0) (void)::_setmode(::_fileno(stream), _O_BINARY);
  // The console is shared with the shell, which gets its own code page back at the end.
  static const UINT kCodePageBefore = ::GetConsoleOutputCP();
  if (::SetConsoleOutputCP(CP_UTF8))
    (void)std::atexit([] { ::SetConsoleOutputCP(kCodePageBefore); });
}

std::size_t write_to_stream(int descriptor, std::string_view text) {
  return port::write_all(LongToHandle(static_cast<long>(::_get_osfhandle(descriptor))), text);
}

/// Windows Error Reporting is what writes and sends dumps.
void forbid_core_dumps() {
  ::SetErrorMode(::GetErrorMode() | SEM_NOGPFAULTERRORBOX);
}

void grow_descriptor_table(std::size_t /*file_limit*/) {}

std::string advice_on_owner(const std::string& /*data_dir*/) {
  return "";
}

bool tell_service_manager(const std::string& /*lines*/) {
  return false;
}

}  // namespace cairn::tools
