# Everything that builds Cairn and runs tools/test, for systems whose own packages cannot.
# tools/quickstart and tools/test make this environment in build/conda when they need it.
name: cairn
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gcc >=12
  - gxx >=12
  - cmake >=3.25
  - ninja
  - make
  - pkg-config
  - libboost-devel >=1.81
  - leveldb
  - snappy
  - capnproto
  - xxhash
  - openssl >=3
  - tomlplusplus
  - curl
  - gtest
  - gmock
  - python >=3.11
