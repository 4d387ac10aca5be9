cairn_test(lab_test LIBS cairn::lab SOURCES judge_test.cc mistakes_test.cc world_test.cc)

# Sanitizers see the same code in lab_test, and would report the crashes that are planted here.
if(NOT CAIRN_SANITIZE)
  cairn_python_test(assignments_test assignments_test.py)
  # Every lesson's commands, against what its page says.
  cairn_python_test(lessons_test lessons_test.py $<TARGET_FILE:kvlab>)
  cairn_python_test(lessons_on_real_nodes lessons_test.py $<TARGET_FILE:kvlab> --real LABELS process)
endif()
