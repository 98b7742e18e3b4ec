name: Toolchain
description: Installs the compiler, CMake, Python and Node.js in a container of Debian 12
runs:
  using: composite
  steps:
    - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates clang-22 libclang-rt-22-dev
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        environment-name: toolchain
        create-args: cmake=4.4 python=3.15
        init-shell: none
    # The environment has other programs too, which must not hide Debian's.
    - run: |
        ln -s "$MAMBA_ROOT_PREFIX"/envs/toolchain/bin/{cmake,cpack,ctest,python3.15} /usr/local/bin
        ln -s "$(command -v clang-22)" /usr/local/bin/cc
      shell: bash
    - uses: actions/setup-node@v4
      with:
        node-version: 26
