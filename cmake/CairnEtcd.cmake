# The programs speak etcd's API where nghttp2 and protozero are installed. Then CAIRN_HAS_ETCD is
# true, and CairnNghttp2::nghttp2 and CairnProtozero::protozero exist. The library needs neither.
option(CAIRN_ETCD "Build the etcd API into the programs if its libraries are installed" ON)
set(CAIRN_HAS_ETCD OFF)
if(NOT CAIRN_ETCD OR MSVC)  # The API uses ssize_t as nghttp2 does, and MSVC lacks that type.
  return()
endif()

find_path(CAIRN_NGHTTP2_INCLUDE_DIR nghttp2/nghttp2.h)
find_library(CAIRN_NGHTTP2_LIBRARY nghttp2)
find_path(CAIRN_PROTOZERO_INCLUDE_DIR protozero/buffer_tmpl.hpp)  # new in protozero 1.7
mark_as_advanced(CAIRN_NGHTTP2_INCLUDE_DIR CAIRN_NGHTTP2_LIBRARY CAIRN_PROTOZERO_INCLUDE_DIR)
if(NOT CAIRN_NGHTTP2_INCLUDE_DIR OR NOT CAIRN_NGHTTP2_LIBRARY OR NOT CAIRN_PROTOZERO_INCLUDE_DIR)
  message(STATUS "The etcd API is left out: it needs libnghttp2-dev and libprotozero-dev")
  return()
endif()

set(CAIRN_HAS_ETCD ON)
add_library(CairnNghttp2::nghttp2 UNKNOWN IMPORTED GLOBAL)
set_target_properties(CairnNghttp2::nghttp2 PROPERTIES IMPORTED_LOCATION ${CAIRN_NGHTTP2_LIBRARY}
                      INTERFACE_INCLUDE_DIRECTORIES ${CAIRN_NGHTTP2_INCLUDE_DIR})
# Searched last, so that /usr/include cannot hide the C library of a toolchain from conda-forge.
add_library(CairnProtozero::protozero INTERFACE IMPORTED GLOBAL)
set_target_properties(CairnProtozero::protozero PROPERTIES
                      INTERFACE_COMPILE_OPTIONS -idirafter${CAIRN_PROTOZERO_INCLUDE_DIR})
