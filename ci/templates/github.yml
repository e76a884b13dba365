# Hunts in your system every night. Copy this to .github/workflows/partita.yml, and fill in `env` and the step "Build your system".
# The manual is Partita's docs/nightly/ci.md.
name: partita

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  # pull_request:

env:
  PARTITA_GIT: ""             # the URL of Partita's Git repository
  PARTITA_REV: ""             # the full hash of one of its commits
  DEFINITION: mykv/mykv.toml
  BUDGET: 20m

permissions:
  contents: read

concurrency: partita-${{ github.ref }}

jobs:
  hunt:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false

      # A plain actions/cache would save nothing after a failed job.
      - id: program
        uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: .partita/bin
          key: partita-bin-${{ runner.arch }}-${{ env.PARTITA_REV }}
      - name: Install Partita
        run: |
          if [ -z "$PARTITA_GIT" ] || [ "${#PARTITA_REV}" != 40 ]; then
            echo "Set PARTITA_GIT to the URL of Partita's repository, and PARTITA_REV to the full hash of a commit." >&2; exit 1
          fi
          sudo apt-get update -qq
          if ! .partita/bin/partita --version 2>/dev/null; then
            sudo apt-get install -y -qq --no-install-recommends ca-certificates curl gcc libc6-dev
            PATH=$PATH:$HOME/.cargo/bin
            command -v rustup || curl -sSf https://sh.rustup.rs | sh -s -- -y --profile minimal --default-toolchain none
            rustup run --install 1.95.0 cargo install --locked --force --root .partita --git "$PARTITA_GIT" --rev "$PARTITA_REV" partita
          fi
      - if: steps.program.outputs.cache-hit != 'true'
        uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: .partita/bin
          key: ${{ steps.program.outputs.cache-primary-key }}

      - name: Build your system
        run: sudo apt-get install -y -qq --no-install-recommends python3
      - name: Allow faults of networks and disks
        run: |
          switch=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          if [ -e $switch ]; then echo 0 | sudo tee $switch; fi
          if [ -e /dev/fuse ]; then sudo chmod 666 /dev/fuse; fi

      # A cache can't be changed, so each night saves a new one, and the next restores the newest.
      - id: state
        uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: .partita/hunt/corpus.json
          key: partita-hunt-${{ env.DEFINITION }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: partita-hunt-${{ env.DEFINITION }}-
      - name: Hunt
        run: exec .partita/bin/partita hunt "$DEFINITION" --keep-going --time-budget "$BUDGET" --dir .partita/hunt
      - if: always() && hashFiles('.partita/hunt/corpus.json') != ''
        uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: .partita/hunt/corpus.json
          key: ${{ steps.state.outputs.cache-primary-key }}

      # An artifact refuses some names that the files of a node may have.
      - if: always() && hashFiles('.partita/hunt/corpus.json') != ''
        run: tar --sparse -czf hunt.tar.gz .partita/hunt
      - if: always()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: hunt-${{ github.run_attempt }}
          path: hunt.tar.gz
          retention-days: 30
