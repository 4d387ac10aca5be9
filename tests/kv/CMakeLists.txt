foreach(folder key_value calls client command native_protocol cluster/placement cluster/identity
               engine leases node offline
               saga sim store past watch reads txn limits access audit rights resharding)
  add_subdirectory(${folder})
endforeach()
