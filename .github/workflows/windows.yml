# Builds the libraries and kvd with MSVC and vcpkg, and runs the README's example.
name: windows
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  msvc:
    runs-on: windows-latest
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
      - run: pip install 'cmake>=4.4'
      - name: Build and install
        run: |
          cmake -B build/msvc -DCMAKE_BUILD_TYPE=Release \
            --toolchain "$VCPKG_INSTALLATION_ROOT/scripts/buildsystems/vcpkg.cmake"
          cmake --build build/msvc --config Release --parallel
          cmake --install build/msvc --config Release --prefix build/cairn
          build/msvc/bin/Release/kvd.exe --version
      - name: Run the README's example
        run: |
          cmake -S tests/windows/app -B build/app -DCMAKE_BUILD_TYPE=Release \
            --toolchain "$VCPKG_INSTALLATION_ROOT/scripts/buildsystems/vcpkg.cmake" \
            -DVCPKG_INSTALLED_DIR="$GITHUB_WORKSPACE/build/msvc/vcpkg_installed" \
            -DCMAKE_PREFIX_PATH="$GITHUB_WORKSPACE/build/cairn"
          cmake --build build/app --config Release
          test "$(build/app/Release/app.exe | tr -d '\r')" = hello
