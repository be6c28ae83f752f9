name: Gate

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.head_ref || github.sha }}
  cancel-in-progress: true

jobs:
  gate:
    uses: ./.github/workflows/suites.yml
