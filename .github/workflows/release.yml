# A tag such as v0.9.0 makes a draft of a release, which the owner then publishes.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  release:
    runs-on: ubuntu-latest
    container: debian:12
    steps:
      - run: apt-get update && apt-get upgrade -y && apt-get install -y ca-certificates gh
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
      - run: bash -c '. tools/dev/compilers.sh && install_compilers'
      - run: tools/release --publish "$GITHUB_REF_NAME" dist
      - run: gh release create "$GITHUB_REF_NAME" dist/* --draft --notes "See CHANGELOG.md."
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
