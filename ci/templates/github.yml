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
  PARTITA_URL: ""             # instead of those two, the URL of a binary that you built
  PARTITA_SHA256: ""          # and its SHA-256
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
          key: partita-bin-${{ runner.arch }}-${{ env.PARTITA_REV }}${{ env.PARTITA_SHA256 }}
      - name: Install Partita
        env:
          PARTITA_TOKEN: ${{ secrets.PARTITA_TOKEN }} # only for a private repository or binary
        run: |
          if [ -n "$PARTITA_URL" ]; then [ "${#PARTITA_SHA256}" = 64 ]; else [ -n "$PARTITA_GIT" ] && [ "${#PARTITA_REV}" = 40 ]; fi || {
            echo "Set PARTITA_GIT and PARTITA_REV (40 hex digits), or PARTITA_URL and PARTITA_SHA256 (64 hex digits)." >&2; exit 1
          }
          sudo apt-get update -qq
          if .partita/bin/partita --version 2>/dev/null; then
            echo "Partita came from the cache."
          elif [ -n "$PARTITA_URL" ]; then
            sudo apt-get install -y -qq --no-install-recommends ca-certificates curl
            download=$(mktemp)
            curl -fsSL -H "Accept: application/octet-stream" ${PARTITA_TOKEN:+-H "Authorization: Bearer $PARTITA_TOKEN"} -o "$download" "$PARTITA_URL"
            echo "$PARTITA_SHA256  $download" | sha256sum --check --quiet || exit 1
            install -D "$download" .partita/bin/partita
          else
            sudo apt-get install -y -qq --no-install-recommends ca-certificates curl gcc git libc6-dev
            PATH=$PATH:$HOME/.cargo/bin
            command -v rustup || curl -sSf https://sh.rustup.rs | sh -s -- -y --profile minimal --default-toolchain none
            # Git takes the token from the environment, so it is in no URL and in no file.
            CARGO_NET_GIT_FETCH_WITH_CLI=true GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=credential.helper \
              GIT_CONFIG_VALUE_0="!f() { echo username=x-access-token; echo \"password=\$PARTITA_TOKEN\"; }; f" \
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

      # Without a zip around it, an artifact is one file and has that file's name, which must differ in each attempt.
      - name: Collect the results, without their secrets
        if: always() && hashFiles('.partita/hunt/corpus.json') != ''
        run: |
          .partita/bin/partita report .partita/hunt --export "$RUNNER_TEMP/export/.partita/hunt"
          cd "$RUNNER_TEMP/export"
          if [ -f .partita/hunt/index.html ]; then
            cp .partita/hunt/index.html "$RUNNER_TEMP/hunt-$GITHUB_RUN_ATTEMPT.html"
            report=$(sed -n 's|^  report: .*\(\.partita/hunt/runs/.*/report\.html\).*|\1|p' .partita/hunt/summary.md | head -n 1)
            if [ -f "$report" ]; then cp "$report" "$RUNNER_TEMP/finding-$GITHUB_RUN_ATTEMPT.html"; fi
          fi
          tar --sparse -czf "$RUNNER_TEMP/hunt-$GITHUB_RUN_ATTEMPT.tar.gz" .partita/hunt
      - id: page
        if: always()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          path: ${{ runner.temp }}/hunt-${{ github.run_attempt }}.html
          archive: false
          if-no-files-found: ignore
          retention-days: 30
      - id: finding
        if: always()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          path: ${{ runner.temp }}/finding-${{ github.run_attempt }}.html
          archive: false
          if-no-files-found: ignore
          retention-days: 30
      - id: files
        if: always()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          path: ${{ runner.temp }}/hunt-${{ github.run_attempt }}.tar.gz
          archive: false
          if-no-files-found: ignore
          retention-days: 30
      - name: Link to the results
        if: always()
        env:
          PAGE: ${{ steps.page.outputs.artifact-url }}
          FINDING: ${{ steps.finding.outputs.artifact-url }}
          FILES: ${{ steps.files.outputs.artifact-url }}
        run: |
          link() { if [ -n "$2" ]; then echo "- [$1]($2)$3" >>"$GITHUB_STEP_SUMMARY"; fi; }
          link "The report of the first finding that is not suppressed" "$FINDING"
          link "The hunt's page" "$PAGE" " (its links to reports work only in the unpacked archive)"
          link "The archive, with all reports, plans and logs" "$FILES"
