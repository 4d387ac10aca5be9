add_subdirectory(placement)
add_subdirectory(identity)
