# Everything that builds Cairn and runs tools/test, for systems whose own packages cannot.
# tools/quickstart and tools/test make this environment in build/conda when they need it.
name: cairn
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gcc >=16
  - gxx >=16
  - binutils
  - cmake >=4.4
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
