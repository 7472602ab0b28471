# Runs .ci/run, which needs root on Debian. GitHub's runners have Ubuntu, so it runs in a container.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

# A new push to a pull request cancels the run for the push before.
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The tests build the last release from the history.
          persist-credentials: false

      - name: Make room for the build cache and the clients
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet

      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: ${{ runner.temp }}/micromamba-bin/micromamba
          init-shell: none
          generate-run-shell: false

      # The tests make namespaces, mounts and cgroups, so the container is privileged. /tmp is a
      # volume, because container runtimes cannot put overlays on the container's own overlay.
      - name: Run .ci/run
        run: |
          docker run --rm --init --privileged --cgroupns host \
            --volume /tmp \
            --volume /lib/modules:/lib/modules:ro \
            --volume "$RUNNER_TEMP/micromamba-bin/micromamba:/usr/local/bin/micromamba:ro" \
            --volume "$GITHUB_WORKSPACE:/src" --workdir /src \
            --env GOTOOLCHAIN=auto \
            golang:1.27-bookworm \
            sh -ec 'git config --system --add safe.directory "*"; .ci/run'
