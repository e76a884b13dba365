# Hunts in your system every night. Copy this into .gitlab-ci.yml, fill in `variables`, and create a pipeline schedule.
# The manual is Partita's docs/nightly/ci.md.
partita:
  image: debian:12
  timeout: 2h
  resource_group: partita-$CI_COMMIT_REF_SLUG
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule" || $CI_PIPELINE_SOURCE == "web"
    # - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  variables:
    PARTITA_GIT: ""             # the URL of Partita's Git repository
    PARTITA_REV: ""             # the full hash of one of its commits
    DEFINITION: mykv/mykv.toml
    BUDGET: 20m
  cache:
    - key: partita-bin-$PARTITA_REV
      paths: [.partita/bin/]
      when: always              # also after a failed job
    - key: $CI_JOB_NAME_SLUG-hunt-$CI_COMMIT_REF_SLUG
      paths: [.partita/hunt/corpus.json]
      when: always
  script:
    - |
      if [ -z "$PARTITA_GIT" ] || [ "${#PARTITA_REV}" != 40 ]; then
        echo "Set PARTITA_GIT to the URL of Partita's repository, and PARTITA_REV to the full hash of a commit." >&2; exit 1
      fi
      apt-get update -qq
      if ! .partita/bin/partita --version 2>/dev/null; then
        apt-get install -y -qq --no-install-recommends ca-certificates curl gcc libc6-dev
        PATH=$PATH:$HOME/.cargo/bin
        command -v rustup || curl -sSf https://sh.rustup.rs | sh -s -- -y --profile minimal --default-toolchain none
        rustup run --install 1.95.0 cargo install --locked --force --root .partita --git "$PARTITA_GIT" --rev "$PARTITA_REV" partita
      fi
    # Build your system here.
    - apt-get install -y -qq --no-install-recommends python3
    - .partita/bin/partita hunt "$DEFINITION" --keep-going --time-budget "$BUDGET" --dir .partita/hunt
  artifacts:
    when: always
    expire_in: 30 days
    # It holds the definition and the nodes' logs as they are, with any secrets.
    access: developer
    expose_as: hunt
    paths: [.partita/hunt/]
    reports:
      junit: .partita/hunt/junit.xml
