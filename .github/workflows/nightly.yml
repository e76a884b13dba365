# Runs nightly.toml every night in four shards, each followed by a hunt that goes on where that of the last night ended
# (docs/reference/hunting.md). Keeps reports and logs, and shows the results on the job's page.
#
# Permissions: only to read the repository. The summary and the artifacts need none.
# Partita itself needs neither root nor secrets; network namespaces come from a user namespace, which Ubuntu 24.04
# allows only where AppArmor's restriction is lifted, so one step does that. Without it links are cut by forwarders.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: "Seed of everything random (by default the number of this run)"
        required: false

permissions:
  contents: read

# One night at a time: runs side by side would disturb each other's timing.
concurrency:
  group: nightly
  cancel-in-progress: false

jobs:
  # Shards can only be merged if they come from one binary.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Build
        run: |
          ci/debian-packages build-essential ca-certificates
          rustup update stable --no-self-update
          cargo +stable build --release --locked
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: partita
          path: target/release/partita
          retention-days: 7

  matrix:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      # What one shard finds says nothing about the others.
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
        include:
          - { shard: 1, hunted: etcd, options: --variable pre_vote=true }
          - { shard: 2, hunted: raft }
          - { shard: 3, hunted: viewstamped }
          - { shard: 4, hunted: zab }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Tools that targets and networks need
        run: |
          ci/debian-packages etcd-server iproute2 iptables
          sudo systemctl disable --now etcd || true
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0 || true
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: partita
          path: target/release
      - id: binary
        run: chmod +x target/release/partita
      - name: What this machine allows
        run: target/release/partita doctor
      - name: The shard (it adds its own summary to the page of the job)
        env:
          # Through the environment, so that nothing that was typed is ever part of a script.
          SEED: ${{ inputs.seed || github.run_number }}
          JOB_COMPLETION_INDEX: ${{ strategy.job-index }}
          SHARDS: ${{ strategy.job-total }}
        run: target/release/partita matrix nightly.toml --dir night --seed "$SEED" --shard "auto/$SHARDS"
      # A shard that has failed still hunts.
      - name: Restore the state of earlier hunts
        id: state
        if: ${{ !cancelled() && steps.binary.outcome == 'success' }}
        uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: hunt/corpus.json
          key: hunt-with-promise-${{ matrix.hunted }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: hunt-with-promise-${{ matrix.hunted }}-
      - name: The hunt
        if: ${{ !cancelled() && steps.state.outcome == 'success' }}
        env:
          HUNTED: ${{ matrix.hunted }}
        run: |
          cp ci/etcd.known.toml .
          target/release/partita hunt "$HUNTED" --keep-going --max-outage 5s ${{ matrix.options }} --dir hunt --time-budget 20m
      # A hunt that finds something fails the job, after which actions/cache itself would save nothing.
      - name: Save the state of this hunt
        if: ${{ !cancelled() && hashFiles('hunt/corpus.json') != '' }}
        uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: hunt/corpus.json
          key: ${{ steps.state.outputs.cache-primary-key }}
      - name: Copy the results without their secrets
        if: always()
        run: for it in night hunt; do if [ -d $it ]; then target/release/partita report $it --export export/$it; fi; done
      - name: Reports and logs
        if: always()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: shard-${{ matrix.shard }}
          overwrite: true
          path: export
          if-no-files-found: error
          retention-days: 30

  merge:
    needs: matrix
    if: ${{ !cancelled() && needs.matrix.result != 'skipped' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: partita
          path: target/release
      - run: chmod +x target/release/partita
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: shard-*
          path: shards
      - name: The whole night
        # An artifact gets a folder of its own only if there are several.
        run: find shards -maxdepth 2 -name night -print0 | sort -z | xargs -0 target/release/partita merge --dir night
      - name: Reports and logs
        if: always()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: night-${{ github.run_number }}
          overwrite: true
          path: night
          retention-days: 30

  # Revisions and watches, on a current etcd: releases of 3.4, which distributions ship, have known bugs (docs/reference/real-bugs.md).
  etcd:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        workload: [watch, kubernetes, revisions]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: etcd, and what networks need
        run: |
          ci/debian-packages ca-certificates curl iproute2 iptables
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0 || true
          curl -fsSL --output etcd.tar.gz https://github.com/etcd-io/etcd/releases/download/v3.7.5/etcd-v3.7.5-linux-amd64.tar.gz
          tar -xzf etcd.tar.gz --strip-components 1 --wildcards '*/etcd'
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: partita
          path: target/release
      - run: chmod +x target/release/partita
      - name: The hunt
        env:
          WORKLOAD: ${{ matrix.workload }}
        run: |
          cp ci/etcd-3.7.known.toml etcd.known.toml
          target/release/partita hunt etcd --keep-going --workload "$WORKLOAD" --binary ./etcd --dir hunt --time-budget 20m
      - name: Copy the results without their secrets
        if: failure()
        run: target/release/partita report hunt --export export
      - name: Reports and logs
        if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: etcd-${{ github.run_number }}-${{ matrix.workload }}
          path: export
          retention-days: 30

  # The systems that take too long for every change.
  systems:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        include:
          - { target: kafka, workload: kafka-txn, kill: leader }
          - { target: cassandra, workload: register, kill: one }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: What networks and the printed install commands need
        run: |
          ci/debian-packages iproute2 iptables maven openjdk-17-jdk-headless
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0 || true
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: partita
          path: target/release
      - run: chmod +x target/release/partita
      - name: Install and run
        env:
          TARGET: ${{ matrix.target }}
          WORKLOAD: ${{ matrix.workload }}
          KILL: ${{ matrix.kill }}
        run: ci/first-run target/release/partita "$TARGET" --workload "$WORKLOAD" --nemesis "kill:$KILL,pause,partition"
      - name: Reports and logs
        if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: ${{ matrix.target }}-${{ github.run_number }}-${{ matrix.workload }}
          path: runs/first-run
          retention-days: 30

  # Ten CPU hours in all, on runners with four cores: a bug of our protocols may show in one of 100,000 seeds.
  simulate:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        protocol: [raft, paxos, multi-paxos, viewstamped, zab]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: partita
          path: target/release
      - run: chmod +x target/release/partita
      - name: Seeds that no earlier night had
        env:
          PROTOCOL: ${{ matrix.protocol }}
        run: |
          seeds=100000000
          for nodes in 3 4 5; do
            search=("$PROTOCOL" --nodes "$nodes" --first "$((GITHUB_RUN_NUMBER * seeds))" --seeds "$seeds")
            target/release/partita simulate "${search[@]}" --time-budget 5m --until-found --quiet --guided
            target/release/partita simulate "${search[@]}" --time-budget 5m --until-found --quiet
          done

  # Every test and lint, also those that need other machines, Docker, Kubernetes, or other people's histories.
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # ci/promise/check takes the examples of the last release.
          fetch-depth: 0
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          repository: anishathalye/porcupine
          ref: 55508eb201b314c218d7e8412c3ea4b9499a5f53
          path: target/corpora/porcupine
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          repository: jepsen-io/knossos
          ref: 9b2c79e93c601fff49d7886963cc4fd7b61b728d
          path: target/corpora/knossos
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      # Debian 12 has Go 1.19.
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: stable
          cache: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - run: PARTITA_CORPORA=$PWD/target/corpora ci/all

  # The sockets of virtual time against the kernel's: CPython's tests, and far more drawn programs than the normal test has.
  sockets:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: ci/debian-packages iproute2 libpython3.11-testsuite python3 util-linux
      - run: cargo build --locked
      - run: /usr/bin/python3 ci/cpython/compare.py target/debug/partita
      - run: PARTITA_PROGRAMS=5000 cargo test --locked -p partita-virtual-time --lib drawn_programs
      - name: Results and logs
        if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: sockets-${{ github.run_number }}
          path: runs/cpython
          retention-days: 30

  # The checker against an exhaustive one, with far more random histories than its normal tests have.
  checker:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Judge random histories
        env:
          PARTITA_HISTORIES: 200000
        run: |
          ci/debian-packages build-essential ca-certificates
          rustup update stable --no-self-update
          cargo +stable test --release --locked -p partita-checker --lib

  # The challenges of docs/systems/challenges.md at full length, and a planted bug for each workload.
  challenges:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: partita
          path: target/release
      - run: chmod +x target/release/partita
      - run: ci/debian-packages jq python3
      - name: Correct nodes pass, and bugs are explained
        run: ci/challenges
      - name: Reports and logs
        if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: challenges-${{ github.run_number }}
          path: runs/challenges
          retention-days: 30

  # How soon hunts find the bugs of harness/planted. It fails if the search has become clearly worse.
  planted:
    needs: build
    runs-on: ubuntu-24.04
    # A search that has become worse takes several times as long to show it.
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: What the stores, networks and disks need
        run: |
          ci/debian-packages build-essential etcd-server zookeeper nats-server iproute2 iptables python3 python3-pip golang-go
          sudo systemctl disable --now etcd || true
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0 || true
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: partita
          path: target/release
      - run: chmod +x target/release/partita
      - name: Bugs are found as soon as recorded, and correct stores pass
        run: SEED=$((GITHUB_RUN_NUMBER * 10)) ci/planted target/release/partita
      - name: Reports and logs
        if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: planted-${{ github.run_number }}
          path: |
            runs/planted
            !runs/planted/packages
          retention-days: 30
