# Real processes, killed and stopped. They need Python's standard library and jsonschema.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

foreach(program bounds_client client_writer steady_client)
  add_executable(${program} ${program}.cc)
  cairn_compile_settings(${program})
  target_link_libraries(${program} PRIVATE cairn::client)
endforeach()

# Only old_release.py runs these programs, linked with a release. Here they are kept compiling.
foreach(program kept_result killed_store)
  add_library(${program} OBJECT ${program}.cc)
  cairn_compile_settings(${program})
  target_link_libraries(${program} PRIVATE cairn::kv)
endforeach()

add_executable(alter_state alter_state.cc)
cairn_compile_settings(alter_state)
target_include_directories(alter_state PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
target_link_libraries(alter_state PRIVATE cairn::kv)

# kvd itself, but for the disk under it.
add_executable(kvd_with_faults kvd_with_faults.cc fault_plan.cc faulty_file_system.cc)
cairn_compile_settings(kvd_with_faults)
target_include_directories(kvd_with_faults PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
target_link_libraries(kvd_with_faults PRIVATE cairn::server cairn::wal)

foreach(name alerts backup bench catch_up client_door clients corruption crash disk_full faults filesystems
             hostile hosts kvctl_coordination manners member operate operator partitions proxy recover rolling rot soak states tls
             coordination access limits holdings audit secrets console_files caches
             copies restore scheduled_backups settings spanning synced_folder transfer transfer_partitions import_dialects
             trust sites io_threads healing)
  set(command ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  if(name STREQUAL soak)
    set(command ${CMAKE_CURRENT_SOURCE_DIR}/soak.py --rounds 12)  # its short form
  elseif(name STREQUAL rot)
    set(command ${CMAKE_CURRENT_SOURCE_DIR}/rot.py --rounds 25 --seed 1)  # likewise
  endif()
  add_test(NAME process_${name} COMMAND ${Python3_EXECUTABLE} ${command})
  set_tests_properties(process_${name} PROPERTIES LABELS process TIMEOUT 600
    ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>;PYTHONDONTWRITEBYTECODE=1")
  if(CAIRN_SANITIZE)
    set_property(TEST process_${name} APPEND PROPERTY
                 ENVIRONMENT "CAIRN_PATIENCE=4" "CAIRN_SANITIZE=${CAIRN_SANITIZE}")
  endif()
  if(name MATCHES "^(audit|backup|coordination|hostile|limits|manners|tls)$")
    cairn_test_with_threads(process_${name} process ${Python3_EXECUTABLE} ${command})
  elseif(name MATCHES "^(clients|proxy)$")
    cairn_test_with_threads(process_${name} foreign ${Python3_EXECUTABLE} ${command})
  elseif(name MATCHES "^(access|bench|corruption|crash|faults|holdings|operate|rolling|settings|spanning|trust)$")
    cairn_test_with_threads(process_${name} full ${Python3_EXECUTABLE} ${command})
  endif()
endforeach()

set(openapi_test ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/openapi_test.py)
add_test(NAME process_openapi COMMAND ${openapi_test} Served)
set_tests_properties(process_openapi PROPERTIES LABELS process TIMEOUT 600
  ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>;CAIRN_PATIENCE=4")
cairn_test_with_threads(process_openapi process ${openapi_test} Served)
if(NOT CAIRN_SANITIZE)
  add_test(NAME openapi_linted COMMAND ${openapi_test} Linted)
  set_tests_properties(openapi_linted PROPERTIES LABELS foreign TIMEOUT 600)
endif()

set(traces_test ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/traces_test.py)
add_test(NAME process_traces COMMAND ${traces_test} AcrossNodes OneNode)
set_tests_properties(process_traces PROPERTIES LABELS process TIMEOUT 600
  ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>;CAIRN_PATIENCE=4")
cairn_test_with_threads(process_traces process ${traces_test} AcrossNodes OneNode)
if(NOT CAIRN_SANITIZE)
  add_test(NAME traces_node_sdk COMMAND ${traces_test} WithNodeSdk)
  set_tests_properties(traces_node_sdk PROPERTIES LABELS foreign TIMEOUT 600
    ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>")
  add_test(NAME traces_beside_3cf798d COMMAND ${traces_test} BesideTheLastRelease)
  set_tests_properties(traces_beside_3cf798d PROPERTIES LABELS upgrade TIMEOUT 3600 RUN_SERIAL ON
    ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>;CAIRN_PATIENCE=4")
endif()

set(reshard_test ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/reshard_test.py)
add_test(NAME process_reshard COMMAND ${reshard_test} Quick)
set_tests_properties(process_reshard PROPERTIES LABELS process TIMEOUT 600
  ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>;CAIRN_PATIENCE=4")
cairn_test_with_threads(process_reshard full ${reshard_test} Quick)
if(NOT CAIRN_SANITIZE)
  add_test(NAME process_reshard_full COMMAND ${reshard_test} Full)
  set_tests_properties(process_reshard_full PROPERTIES LABELS full TIMEOUT 3600 RUN_SERIAL ON
    ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>")
endif()

# A node is stalled only after ten seconds.
set(stalls_test ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/stalls_test.py)
add_test(NAME process_status_causes COMMAND ${stalls_test} Status)
add_test(NAME process_stalls COMMAND ${stalls_test} Stalls Absences)
set_tests_properties(process_status_causes process_stalls PROPERTIES LABELS process TIMEOUT 900
  ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>;CAIRN_PATIENCE=4")
set_tests_properties(process_stalls PROPERTIES LABELS full)

# A link counts as broken only after several seconds.
add_test(NAME process_broken_links
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/broken_links_test.py)
set_tests_properties(process_broken_links PROPERTIES LABELS full TIMEOUT 900
  ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>;CAIRN_PATIENCE=4")

# Slow name servers and vanished clients take their real time.
set(names_test ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/names_test.py)
add_test(NAME process_names COMMAND ${names_test} SlowNames Addresses)
add_test(NAME process_vanished_clients COMMAND ${names_test} VanishedClients)
set_tests_properties(process_names process_vanished_clients PROPERTIES LABELS foreign TIMEOUT 600
  ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>;CAIRN_PATIENCE=4")
set_tests_properties(process_vanished_clients PROPERTIES LABELS full)

# These need programs that neither the build nor Python brings.
set_tests_properties(process_alerts process_clients process_filesystems process_hosts process_proxy
                     PROPERTIES LABELS foreign)

# Upgrades. The tests of released versions first build those from the repository's history.
set(upgrade_test ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/upgrade_test.py)
add_test(NAME process_upgrade COMMAND ${upgrade_test} Held)
set(clients_test ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/resharded_clients_test.py)
add_test(NAME process_resharded_clients COMMAND ${clients_test} Present)
set(bounds_test ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/bounds_test.py)
add_test(NAME process_bounds COMMAND ${bounds_test} Present)
set_tests_properties(process_upgrade process_resharded_clients process_bounds
  PROPERTIES LABELS process TIMEOUT 600
  ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>;CAIRN_PATIENCE=4")
set_tests_properties(process_resharded_clients PROPERTIES LABELS full)
if(NOT CAIRN_SANITIZE)
  add_test(NAME upgrade_from_6c6af68 COMMAND ${upgrade_test} FromFirstRelease)
  add_test(NAME upgrade_from_3cf798d COMMAND ${upgrade_test} FromSecondRelease)
  add_test(NAME upgrade_from_7eaad2bf COMMAND ${upgrade_test} FromThirdRelease StartedByMistake)
  add_test(NAME upgrade_from_63f4cf4a COMMAND ${upgrade_test} FromFourthRelease)
  add_test(NAME upgrade_from_4f4d1fe0 COMMAND ${upgrade_test} FromFifthRelease)
  add_test(NAME resharded_clients_of_3cf798d COMMAND ${clients_test} OfSecondRelease)
  add_test(NAME bounds_beside_63f4cf4a COMMAND ${bounds_test} BesideFourthRelease)
  set_tests_properties(upgrade_from_6c6af68 upgrade_from_3cf798d upgrade_from_7eaad2bf
                       upgrade_from_63f4cf4a upgrade_from_4f4d1fe0 resharded_clients_of_3cf798d
                       bounds_beside_63f4cf4a
    PROPERTIES LABELS upgrade TIMEOUT 3600 RUN_SERIAL ON
    ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>;CAIRN_PATIENCE=4")
endif()

# It waits until a node has merged its tables and is quiet. A sanitizer keeps what was freed.
if(NOT CAIRN_SANITIZE)
  add_test(NAME process_heap
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/heap_test.py)
  set_tests_properties(process_heap PROPERTIES LABELS full TIMEOUT 600
    ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>")
endif()
