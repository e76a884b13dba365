# Hunts in your system every night, and briefly for each pull request. Copy this to .github/workflows/partita.yml, and fill in
# `env` and the step "Build your system". For a second system, give another copy another `name`.
# The manual is Partita's docs/nightly/ci.md.
name: partita

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  pull_request:

env:
  PARTITA_GIT: ""             # the URL of Partita's Git repository
  PARTITA_REV: ""             # the full hash of one of its commits
  PARTITA_URL: ""             # instead of those two, the URL of a binary that you built
  PARTITA_SHA256: ""          # and its SHA-256
  DEFINITION: mykv/mykv.toml
  BUDGET: 20m
  PULL_REQUEST_BUDGET: 2m

permissions:
  contents: read
  actions: read               # to find the last artifact

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  hunt:
    runs-on: ubuntu-24.04
    timeout-minutes: 120      # raise it for a BUDGET above 90m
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
      # Any error fails the job, which would otherwise forget the findings. An artifact from a fork is never taken.
      - name: If the cache is lost, take the findings from the last artifact
        if: hashFiles('.partita/hunt/corpus.json') == ''
        env:
          TOKEN: ${{ github.token }}
          BRANCH: ${{ github.base_ref || github.ref_name }}
        run: |
          sudo apt-get install -y -qq --no-install-recommends ca-certificates curl jq unzip
          reply=$(mktemp)
          get() { curl -fsSL --retry 3 -H "Authorization: Bearer $TOKEN" -o "$reply" "$GITHUB_API_URL/repos/$GITHUB_REPOSITORY/actions/$1" "${@:2}"; }
          get "artifacts?per_page=100" --get --data-urlencode "name=$GITHUB_WORKFLOW-state"
          artifact=$(jq '.artifacts | map(select(.expired | not)
            | select(.workflow_run | .head_branch == env.BRANCH and .head_repository_id == .repository_id))
            | max_by(.created_at) | .id // empty' "$reply")
          if [ -n "$artifact" ]; then
            get "artifacts/$artifact/zip"
            mkdir -p .partita/hunt
            unzip -q "$reply" corpus.json -d .partita/hunt
            echo "The state of the hunt came from artifact $artifact."
          fi
      - name: Hunt
        run: |
          if [ "$GITHUB_EVENT_NAME" = pull_request ]; then BUDGET=$PULL_REQUEST_BUDGET; fi
          # The last step shows the summary, since this one may be cancelled.
          export GITHUB_STEP_SUMMARY=$RUNNER_TEMP/summary.md
          exec .partita/bin/partita hunt "$DEFINITION" --keep-going --time-budget "$BUDGET" --dir .partita/hunt
      # A pull request replays the findings of the nights, and changes none of them.
      - if: always() && github.event_name != 'pull_request' && hashFiles('.partita/hunt/corpus.json') != ''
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
          cp .partita/hunt/corpus.json "$RUNNER_TEMP"
          if [ -f .partita/hunt/index.html ]; then
            cp .partita/hunt/index.html "$RUNNER_TEMP/hunt-$GITHUB_RUN_ATTEMPT.html"
            report=$(sed -n 's|^  report: .*\(\.partita/hunt/runs/.*/report\.html\).*|\1|p' .partita/hunt/summary.md | head -n 1)
            if [ -f "$report" ]; then cp "$report" "$RUNNER_TEMP/finding-$GITHUB_RUN_ATTEMPT.html"; fi
          fi
          tar --sparse -czf "$RUNNER_TEMP/hunt-$GITHUB_RUN_ATTEMPT.tar.gz" .partita/hunt
      - if: always() && github.event_name != 'pull_request'
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: ${{ github.workflow }}-state
          path: ${{ runner.temp }}/corpus.json
          overwrite: true
          if-no-files-found: ignore
          retention-days: 90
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
      - name: Show the result, and link to its files
        if: always()
        env:
          PAGE: ${{ steps.page.outputs.artifact-url }}
          FINDING: ${{ steps.finding.outputs.artifact-url }}
          FILES: ${{ steps.files.outputs.artifact-url }}
        run: |
          summary=$RUNNER_TEMP/summary.md
          if [ ! -s "$summary" ]; then summary=$RUNNER_TEMP/export/.partita/hunt/summary.md; fi
          if [ -f "$summary" ]; then
            { cat "$summary"; echo; } >>"$GITHUB_STEP_SUMMARY"
            # The first line counts the new findings. As an annotation, it stands at the top of the run's page.
            sed -n '1s/^## ❌ /::error::/p' "$summary"
          fi
          link() { if [ -n "$2" ]; then echo "- [$1]($2)$3" >>"$GITHUB_STEP_SUMMARY"; fi; }
          link "The report of the first finding that is not suppressed" "$FINDING"
          link "The hunt's page" "$PAGE" " (its links to reports work only in the unpacked archive)"
          link "The archive, with all reports, plans and logs" "$FILES"
