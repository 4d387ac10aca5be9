# The clients of tools/clients against real nodes. README.md says what each test needs.
cairn_python_test(clients_python python_test.py LABELS process TIMEOUT 900)
if(NOT CAIRN_SANITIZE)
  cairn_python_test(clients_typescript typescript_test.py LABELS foreign TIMEOUT 900)
  cairn_python_test(clients_packages packages_test.py LABELS foreign TIMEOUT 900)
endif()
