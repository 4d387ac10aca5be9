if(NOT CAIRN_HAS_ETCD)
  return()
endif()

cairn_test(etcd_wire_test LIBS cairn::etcd_wire SOURCES wire_test.cc)

# Real clients. tests/etcd/install brings them, and their modules are those of Debian's Python.
function(cairn_etcd_client_test name label)
  add_test(NAME etcd_${name} COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(etcd_${name} PROPERTIES LABELS ${label} TIMEOUT 900
                       ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>")
endfunction()

if(NOT CAIRN_SANITIZE)
  foreach(name same_answers same_stories etcdctl libraries server promises import bench)
    cairn_etcd_client_test(${name} etcd-clients)
  endforeach()
  foreach(name coredns patroni kubernetes)
    cairn_etcd_client_test(${name} etcd-${name})
  endforeach()
endif()
