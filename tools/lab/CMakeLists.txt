# The lab: protocols beside each other on a simulated network. It needs a compiler and nothing else,
# so it is a project of its own too: tools/learn builds it alone. No library of the store links it.
cmake_minimum_required(VERSION 4.4)
get_filename_component(root ${CMAKE_CURRENT_SOURCE_DIR}/../.. ABSOLUTE)
if(NOT PROJECT_NAME)
  project(cairn_lab LANGUAGES CXX)
  include(${root}/cmake/CairnProject.cmake)
  include_directories(${root})
  file(STRINGS ${root}/CMakeLists.txt project_line REGEX "^project\\(cairn ")
  string(REGEX MATCH "[0-9.]+" version "${project_line}")
  add_compile_definitions(CAIRN_VERSION="${version}")
  add_subdirectory(${root}/raft raft)
endif()

file(GLOB lab_protocols CONFIGURE_DEPENDS protocols/*.cc)
cairn_library(lab
  assignments/election_oracles.cc
  assignments/parts.cc
  clients.cc
  compare.cc
  faults.cc
  judge.cc
  linearizable.cc
  machine.cc
  master.cc
  network.cc
  picture.cc
  registry.cc
  report.cc
  run.cc
  sessions.cc
  setting.cc
  smallest.cc
  trace.cc
  world.cc
  ${lab_protocols}
  ${root}/kv/sim/world/event_queue.cc
  ${root}/kv/sim/oracles/history.cc
  ${root}/tools/sim/links.cc)
target_include_directories(cairn_lab PUBLIC $<BUILD_INTERFACE:${root}>)
target_link_libraries(cairn_lab PUBLIC cairn::raft)

# Raft's mistakes: raft/ a second time, with the simulator's planted bugs. Without Python there is the
# right Raft alone.
find_package(Python3 QUIET COMPONENTS Interpreter)
if(Python3_Interpreter_FOUND)
  set(planted ${CMAKE_CURRENT_BINARY_DIR}/planted)
  file(GLOB raft_sources CONFIGURE_DEPENDS ${root}/raft/*.cc ${root}/raft/*.h)
  file(GLOB bugs CONFIGURE_DEPENDS ${root}/tests/sim/bugs/*.bug)
  add_custom_command(
    OUTPUT ${planted}/planted_raft.cc ${planted}/planted_raft.h
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/plant_raft.py ${planted}
    COMMAND ${CMAKE_COMMAND} -E touch ${planted}/planted_raft.cc ${planted}/planted_raft.h
    DEPENDS plant_raft.py ${root}/tests/sim/plant.py protocols/raft.h protocols/raft.cc
            ${raft_sources} ${bugs}
    VERBATIM)
  target_sources(cairn_lab PRIVATE ${planted}/planted_raft.cc)
  cairn_compile_alone(${planted}/planted_raft.cc)
  target_include_directories(cairn_lab PRIVATE ${planted})
  target_compile_definitions(cairn_lab PRIVATE CAIRN_LAB_PLANTED)
endif()

# The page of --report is built in: its parts are files of page/.
foreach(part head.html body.html page.css page.js)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS page/${part})
endforeach()
file(READ page/head.html lab_page_head)
file(READ page/body.html lab_page_body)
file(READ page/page.css lab_page_style)
file(READ page/page.js lab_page_script)
configure_file(page/page.cc.in lab_page.cc @ONLY)
target_sources(cairn_lab PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/lab_page.cc)

# The command line, which kvlab shares with the programs that are made of students' solutions.
add_library(kvlab_commands STATIC crash_guard.cc kvlab.cc options.cc)
add_library(kvlab_grader STATIC assignments/grader.cc)
add_executable(kvlab main.cc)
target_link_libraries(kvlab_commands PUBLIC cairn::lab)
target_link_libraries(kvlab_grader PRIVATE kvlab_commands)
target_link_libraries(kvlab PRIVATE kvlab_commands)
add_dependencies(kvlab kvlab_grader)

# tools/learn compiles a solution with this script, which lies beside kvlab.
set(link_options "$<JOIN:$<TARGET_PROPERTY:kvlab,LINK_OPTIONS>, >")
file(READ assignments/compile.sh.in compile_script)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS assignments/compile.sh.in)
string(CONFIGURE "${compile_script}" compile_script @ONLY)
file(GENERATE OUTPUT $<TARGET_FILE_DIR:kvlab>/kvlab-compile CONTENT "${compile_script}"
     FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ
                      WORLD_EXECUTE)

foreach(target kvlab_commands kvlab_grader kvlab)
  cairn_compile_settings(${target})
endforeach()
