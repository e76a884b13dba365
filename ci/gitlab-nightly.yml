# Runs nightly.toml in four shards, each followed by a hunt that goes on where the last one ended (docs/hunting.md). Merges
# them, keeps reports and logs, and shows what failed in the pipeline's test tab.
#
# Copy it to .gitlab-ci.yml, or include it from there, and make a pipeline schedule. It needs no secrets, protected
# variables, services or privileged runner: if the runner's containers allow no namespaces, links are cut by
# forwarders (`partita doctor` says so in the log). The job's token only needs to read the repository.
.nightly:
  image: rust:1.95-bookworm
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
    - if: $CI_PIPELINE_SOURCE == "web"

# Shards can only be merged if they come from one binary.
nightly-build:
  extends: .nightly
  stage: build
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
    - if: $CI_PIPELINE_SOURCE == "web"
      when: manual
  script:
    - cargo build --release --locked
  artifacts:
    expire_in: 7 days
    paths:
      - target/release/partita

nightly:
  extends: .nightly
  stage: test
  parallel: 4
  timeout: 2h
  # One night at a time: runs side by side would disturb each other's timing.
  resource_group: nightly-$CI_NODE_INDEX
  script:
    - apt-get update -qq
    - apt-get install -y -qq --no-install-recommends etcd-server iproute2 iptables
    - target/release/partita doctor
    - target/release/partita matrix nightly.toml --dir "shard-$CI_NODE_INDEX" --seed "$CI_PIPELINE_IID" --shard auto
    - target/release/partita hunt etcd --dir hunt --time-budget 20m
  cache:
    key: hunt-$CI_NODE_INDEX
    # A hunt that finds something fails the job, after which nothing would be saved by default.
    when: always
    paths:
      - hunt/
  artifacts:
    when: always
    expire_in: 30 days
    paths:
      - shard-*/
      - hunt/

nightly-merge:
  extends: .nightly
  stage: .post
  when: always
  script:
    - target/release/partita merge shard-* --dir night
  artifacts:
    when: always
    expire_in: 30 days
    expose_as: night
    paths:
      - night/
    reports:
      junit: night/junit.xml
