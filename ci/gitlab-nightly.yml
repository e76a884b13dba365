# Runs nightly.toml in four parts, each followed by a hunt that goes on where the last one ended (docs/hunting.md). Keeps
# reports and logs, and shows what failed in the pipeline's test tab.
#
# Copy it to .gitlab-ci.yml, or include it from there, and make a pipeline schedule. It needs no secrets, protected
# variables, services or privileged runner: if the runner's containers allow no namespaces, links are cut by
# forwarders (`partita doctor` says so in the log). The job's token only needs to read the repository.
nightly:
  image: rust:1.95-bookworm
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
    - if: $CI_PIPELINE_SOURCE == "web"
      when: manual
  parallel: 4
  timeout: 2h
  # One night at a time: runs side by side would disturb each other's timing.
  resource_group: nightly-$CI_NODE_INDEX
  script:
    - apt-get update -qq
    - apt-get install -y -qq --no-install-recommends etcd-server iproute2 iptables
    - cargo build --release --locked
    - target/release/partita doctor
    - target/release/partita matrix nightly.toml --dir night --seed "$CI_PIPELINE_IID" --shard "$CI_NODE_INDEX/$CI_NODE_TOTAL"
    - target/release/partita hunt etcd --dir hunt --time 20m
  after_script:
    - test ! -f night/summary.md || cat night/summary.md
  cache:
    key: hunt-$CI_NODE_INDEX
    # A hunt that finds something fails the job, after which nothing would be saved by default.
    when: always
    paths:
      - hunt/
  artifacts:
    when: always
    expire_in: 30 days
    expose_as: night
    paths:
      - night/
      - hunt/
    reports:
      junit: night/junit.xml
