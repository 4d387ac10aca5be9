# The pages that our programs write, in a browser.
set(options LABELS report TIMEOUT 900 PROPERTIES SKIP_RETURN_CODE 77)
foreach(program kvsim kvbench kvlab)
  cairn_python_test(${program}_report_test ${program}_report_test.py $<TARGET_FILE:${program}> ${options})
endforeach()

# A watch, as the browser's own EventSource reads it, and the console.
cairn_python_test(event_source_test event_source_test.py ${options})
cairn_python_test(console_test console_test.py ${options})
