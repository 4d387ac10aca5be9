# The demos print what docs/demos.md and expected_output.txt say.
function(demo_test demo)
  cairn_python_test(demo_${demo} demos_test.py ${demo} LABELS ${ARGN} TIMEOUT 300
                    PROPERTIES SKIP_RETURN_CODE 77)
endfunction()
foreach(demo raft network replication chaos discovery governance)
  demo_test(${demo} process)
endforeach()
demo_test(consistency process interfaces)  # It runs kvlab.
demo_test(saga process interfaces)  # It has a program of its own.
demo_test(balancer foreign)  # It runs HAProxy.
demo_test(grow full)  # It runs nine nodes.
