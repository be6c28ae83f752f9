# Runs every suite outside the gate, with one job for each shard of .ci/suites.
name: Full

on:
  schedule:
    - cron: '17 2 * * 0'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  shards:
    runs-on: ubuntu-latest
    outputs:
      list: ${{ steps.list.outputs.list }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: list
        run: |
          list=$(.ci/run --list | cut -s -d '|' -f 2 | jq -Rnc '[inputs | gsub(" "; "")] - ["gate"] | unique')
          echo "list=$list" >>"$GITHUB_OUTPUT"

  shard:
    needs: shards
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(needs.shards.outputs.list) }}
    uses: ./.github/workflows/suites.yml
    with:
      shard: ${{ matrix.shard }}
