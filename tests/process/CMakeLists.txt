# Real processes, killed and stopped. They need Python's standard library and jsonschema.
foreach(program client_writer steady_client)
  add_executable(${program} programs/${program}.cc)
  cairn_compile_settings(${program})
  target_link_libraries(${program} PRIVATE cairn::client)
endforeach()
cairn_test_program(alter_state LIBS cairn::kv SOURCES programs/alter_state.cc)
# kvd itself, but for the disk under it.
cairn_test_program(kvd_with_faults LIBS cairn::server cairn::wal
  SOURCES programs/kvd_with_faults.cc programs/fault_plan.cc programs/faulty_file_system.cc)
get_directory_property(programs BUILDSYSTEM_TARGETS)
add_dependencies(servers ${programs})

# Only old_release.py runs these programs, linked with a release. Here they are kept compiling.
foreach(program kept_result killed_store)
  add_library(${program} OBJECT programs/${program}.cc)
  cairn_compile_settings(${program})
  target_link_libraries(${program} PRIVATE cairn::kv)
endforeach()

if(CAIRN_SANITIZE)
  set(sanitizers CAIRN_SANITIZE=${CAIRN_SANITIZE})
endif()
foreach(name alerts backup bench catch_up client_door clients corruption crash disk_full faults filesystems
             hostile hosts kvctl_coordination manners member operate operator partitions proxy recover rolling rot soak states tls
             coordination access limits holdings audit secrets console_files caches service_user
             copies restore scheduled_backups settings spanning synced_folder transfer transfer_partitions import_dialects
             trust sites io_threads healing huge_inputs large_answers)
  file(GLOB command RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */${name}_test.py)
  if(name STREQUAL soak)
    set(command soak.py --rounds 12)  # its short form
  elseif(name STREQUAL rot)
    set(command rot.py --rounds 25 --seed 1)  # likewise
  endif()
  set(label process)
  if(name MATCHES "^(alerts|clients|filesystems|hosts|proxy)$")
    set(label foreign)  # These need programs that neither the build nor Python brings.
  endif()
  set(threads "")
  if(name MATCHES "^(audit|backup|clients|coordination|hostile|large_answers|limits|manners|proxy|tls)$")
    set(threads ${label})
  elseif(name MATCHES "^(access|bench|corruption|crash|faults|holdings|operate|rolling|settings|spanning|trust)$")
    set(threads full)
  endif()
  cairn_python_test(process_${name} ${command} LABELS ${label} THREADS ${threads}
                    ENVIRONMENT ${sanitizers})
endforeach()

# These tests have longer deadlines in every build.
function(process_test name)
  cairn_python_test(process_${name} ${ARGN} ENVIRONMENT CAIRN_PATIENCE=4)
endfunction()
process_test(bounds access/bounds_test.py Present LABELS process)
process_test(continuous_backup backups/continuous_backup_test.py Local LABELS process)
process_test(backup_promises backups/backup_promises_test.py Histories Stops Restores Extras
             LABELS process)
process_test(backup_room backups/backup_promises_test.py Room LABELS full)
process_test(openapi protocols/openapi_test.py Served LABELS process THREADS process)
process_test(reshard clusters/reshard_test.py Quick LABELS process THREADS full)
process_test(resharded_clients releases/resharded_clients_test.py Present LABELS full)
process_test(traces protocols/traces_test.py AcrossNodes OneNode LABELS process THREADS process)
process_test(upgrade releases/upgrade_test.py Held LABELS process)
process_test(released_folder backups/released_folder_test.py LABELS process)
process_test(spellings commands/spellings_test.py LABELS process interfaces)
process_test(mishaps storage/mishaps_test.py LABELS process)
# A node is stalled only after ten seconds, and a link counts as broken only after several.
process_test(status_causes storage/stalls_test.py Status LABELS process TIMEOUT 900)
process_test(stalls storage/stalls_test.py Stalls Absences LABELS full TIMEOUT 900)
process_test(slow_start storage/slow_start_test.py LABELS full TIMEOUT 900)
process_test(broken_links clusters/broken_links_test.py LABELS full TIMEOUT 900)
if(CAIRN_HAS_ETCD)
  process_test(strangers access/strangers_test.py LABELS foreign)
endif()
# Slow name servers and vanished clients take their real time.
process_test(names clusters/names_test.py SlowNames Addresses LABELS foreign)
process_test(vanished_clients clusters/names_test.py VanishedClients LABELS full)

if(CAIRN_SANITIZE)
  return()
endif()

cairn_python_test(openapi_linted protocols/openapi_test.py Linted LABELS foreign)
cairn_python_test(traces_node_sdk protocols/traces_test.py WithNodeSdk LABELS foreign)
cairn_python_test(process_reshard_full clusters/reshard_test.py Full LABELS full TIMEOUT 3600
                  PROPERTIES RUN_SERIAL ON)
cairn_python_test(process_many_connections protocols/many_connections_test.py
  LABELS full PROPERTIES RUN_SERIAL ON)
# It waits until a node has merged its tables and is quiet. A sanitizer keeps what was freed.
cairn_python_test(process_heap storage/heap_test.py LABELS full)

# These tests first build a released version from the repository's history.
function(release_test)
  cairn_python_test(${ARGN} LABELS upgrade TIMEOUT 3600 ENVIRONMENT CAIRN_PATIENCE=4
                    PROPERTIES RUN_SERIAL ON)
endfunction()
release_test(upgrade_after_full_stop releases/upgrade_test.py FullStop)
release_test(downgrade releases/downgrade_test.py)
release_test(upgrade_at_level_10 releases/upgrade_test.py RollingAtLevel10)
release_test(upgrade_at_level_11 releases/upgrade_test.py RollingAtLevel11)
release_test(refused_clients_of_3cf798d releases/resharded_clients_test.py OfSecondRelease)
release_test(resharded_clients_of_3ba00183 releases/resharded_clients_test.py OfTenthRelease)
release_test(traces_beside_3ba00183 protocols/traces_test.py BesideTheLastRelease)
