# The target static_programs links kvd, kvctl and kvbench a second time, from the same objects, into
# the folder static/. These need no shared library, and tools/release packs them.

add_library(static_support OBJECT EXCLUDE_FROM_ALL tools/lib/process/static_support.cc)
target_compile_features(static_support PRIVATE cxx_std_23)
add_custom_target(static_programs)

foreach(program kvd kvctl kvbench)
  set(static ${program}_static)
  add_executable(${static} EXCLUDE_FROM_ALL $<TARGET_OBJECTS:${program}>)
  get_target_property(libraries ${program} LINK_LIBRARIES)
  target_link_libraries(${static} PRIVATE static_support ${libraries})
  target_link_options(${static} PRIVATE -static-pie -s LINKER:--gc-sections
                      LINKER:--wrap=malloc_trim,--wrap=mallopt,--wrap=X509_get_default_cert_file)
  set_target_properties(${static} PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/static
    LINKER_LANGUAGE CXX SKIP_BUILD_RPATH ON
    CXX_LINKER_LAUNCHER ${CMAKE_CURRENT_LIST_DIR}/link_static.sh)
  # With OUTPUT_NAME, Ninja's target kvd would also mean this program, which few systems can link.
  add_custom_command(TARGET ${static} POST_BUILD VERBATIM
    COMMAND ${CMAKE_COMMAND} -E copy $<TARGET_FILE:${static}> ${PROJECT_BINARY_DIR}/static/${program})
  add_dependencies(${static} ${program})
  add_dependencies(static_programs ${static})
endforeach()
