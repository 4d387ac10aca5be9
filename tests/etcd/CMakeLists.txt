if(NOT CAIRN_HAS_ETCD)
  return()
endif()

cairn_test(etcd_wire_test LIBS cairn::etcd_wire SOURCES wire_test.cc)

# Real clients. tests/etcd/install brings them, and their modules are those of Debian's Python.
# A third argument is the label of the same test with I/O threads.
function(cairn_etcd_client_test name label)
  cairn_python_test(etcd_${name} ${name}_test.py PYTHON /usr/bin/python3 LABELS ${label} TIMEOUT 900
                    THREADS ${ARGN})
endfunction()

if(NOT CAIRN_SANITIZE OR CAIRN_SANITIZE STREQUAL thread)
  foreach(name same_answers etcdctl libraries server bench)
    cairn_etcd_client_test(${name} etcd-clients etcd-clients)
  endforeach()
endif()
if(NOT CAIRN_SANITIZE)
  foreach(name same_stories promises replacing)
    cairn_etcd_client_test(${name} etcd-clients etcd-long)
  endforeach()
  cairn_etcd_client_test(import etcd-clients)
  cairn_etcd_client_test(endings etcd-clients)
  foreach(name coredns patroni vault kubernetes)
    cairn_etcd_client_test(${name} etcd-${name} etcd-${name})
  endforeach()
endif()
