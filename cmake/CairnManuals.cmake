# Manual pages and shell completion of the programs, made by the programs themselves when they are
# built, and installed with them.
if(CMAKE_CROSSCOMPILING)
  return()  # they do not run here
endif()

set(cairn_about_kvd "a Cairn node with its HTTP API")
set(cairn_about_kvctl "a Cairn cluster from the command line")
set(cairn_about_kvbench "load for a Cairn cluster, and what came of it")
set(cairn_about_kvsim "simulated Cairn clusters, and their faults")
set(cairn_made ${PROJECT_BINARY_DIR}/share)
set(cairn_manuals "")

foreach(program kvd kvctl kvbench kvsim)
  set(page ${cairn_made}/man/man1/${program}.1)
  add_custom_command(
    OUTPUT ${page}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${cairn_made}/man/man1
    COMMAND ${PROJECT_SOURCE_DIR}/cmake/manual_page.sh $<TARGET_FILE:${program}>
            ${cairn_about_${program}} ${PROJECT_VERSION} > ${page}
    DEPENDS ${program} ${PROJECT_SOURCE_DIR}/cmake/manual_page.sh
    COMMENT "Manual page of ${program}" VERBATIM)
  list(APPEND cairn_manuals ${page})
endforeach()

# cairn_completion(shell folder prefix): the programs' completion, where that shell looks for it.
function(cairn_completion shell folder prefix)
  foreach(program kvctl kvbench)
    set(file ${cairn_made}/${folder}/${prefix}${program})
    add_custom_command(
      OUTPUT ${file}
      COMMAND ${CMAKE_COMMAND} -E make_directory ${cairn_made}/${folder}
      COMMAND ${program} completion ${shell} > ${file}
      DEPENDS ${program} COMMENT "Completion of ${program} for ${shell}" VERBATIM)
    list(APPEND cairn_manuals ${file})
  endforeach()
  set(cairn_manuals ${cairn_manuals} PARENT_SCOPE)
endfunction()
cairn_completion(bash bash-completion/completions "")
cairn_completion(zsh zsh/site-functions "_")

add_custom_target(cairn_manuals ALL DEPENDS ${cairn_manuals})
install(DIRECTORY ${cairn_made}/ DESTINATION ${CMAKE_INSTALL_DATADIR} COMPONENT programs)
