# Copy this file to .github/workflows/contract.yaml.
name: Contract

on: pull_request

permissions:
  contents: read

jobs:
  contract:
    runs-on: ubuntu-latest
    env:
      BASE: origin/${{ github.base_ref }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # for the base branch and the merge base
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      # To include other services' consumers, add --services services.yaml to both commands.
      - name: Check the generated code and the contract
        run: go tool outboxgen check --against "$BASE" --merge-base --format github ./...
      - name: Summarise the changes
        if: ${{ !cancelled() }}
        run: go tool outboxgen diff --against "$BASE" --merge-base --format markdown >> "$GITHUB_STEP_SUMMARY"
