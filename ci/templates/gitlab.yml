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
    PARTITA_URL: ""             # instead of those two, the URL of a binary that you built
    PARTITA_SHA256: ""          # and its SHA-256
    DEFINITION: mykv/mykv.toml
    BUDGET: 20m
  cache:
    - key: partita-bin-$PARTITA_REV$PARTITA_SHA256
      paths: [.partita/bin/]
      when: always              # also after a failed job
    - key: $CI_JOB_NAME_SLUG-hunt-$CI_COMMIT_REF_SLUG
      paths: [.partita/hunt/corpus.json]
      when: always
  script:
    - |
      if [ -n "$PARTITA_URL" ]; then [ "${#PARTITA_SHA256}" = 64 ]; else [ -n "$PARTITA_GIT" ] && [ "${#PARTITA_REV}" = 40 ]; fi || {
        echo "Set PARTITA_GIT and PARTITA_REV (40 hex digits), or PARTITA_URL and PARTITA_SHA256 (64 hex digits)." >&2; exit 1
      }
      # The job's token goes only to this GitLab. For a private copy elsewhere, create a masked variable PARTITA_TOKEN.
      case ${PARTITA_URL:-$PARTITA_GIT} in "$CI_SERVER_URL"/*) export PARTITA_TOKEN="${PARTITA_TOKEN:-$CI_JOB_TOKEN}" ;; esac
      apt-get update -qq
      if .partita/bin/partita --version 2>/dev/null; then
        echo "Partita came from the cache."
      elif [ -n "$PARTITA_URL" ]; then
        apt-get install -y -qq --no-install-recommends ca-certificates curl
        download=$(mktemp)
        curl -fsSL ${PARTITA_TOKEN:+--user "gitlab-ci-token:$PARTITA_TOKEN"} -o "$download" "$PARTITA_URL"
        echo "$PARTITA_SHA256  $download" | sha256sum --check --quiet || exit 1
        install -D "$download" .partita/bin/partita
      else
        apt-get install -y -qq --no-install-recommends ca-certificates curl gcc git libc6-dev
        PATH=$PATH:$HOME/.cargo/bin
        command -v rustup || curl -sSf https://sh.rustup.rs | sh -s -- -y --profile minimal --default-toolchain none
        # Git takes the token from the environment, so it is in no URL and in no file.
        CARGO_NET_GIT_FETCH_WITH_CLI=true GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=credential.helper \
          GIT_CONFIG_VALUE_0="!f() { echo username=gitlab-ci-token; echo \"password=\$PARTITA_TOKEN\"; }; f" \
          rustup run --install 1.95.0 cargo install --locked --force --root .partita --git "$PARTITA_GIT" --rev "$PARTITA_REV" partita
      fi
      unset PARTITA_TOKEN
    # Build your system here.
    - apt-get install -y -qq --no-install-recommends python3
    - .partita/bin/partita hunt "$DEFINITION" --keep-going --time-budget "$BUDGET" --dir .partita/hunt
  after_script:
    # The artifact is a copy without secrets.
    - if [ -d .partita/hunt ]; then .partita/bin/partita report .partita/hunt --export .partita/export; fi
    # A link on the job's page. The browser shows the file only where GitLab Pages is enabled.
    - |
      if [ -f .partita/export/index.html ]; then
        page=$CI_JOB_URL/artifacts/file/.partita/export/index.html
        printf '{"partita": [{"external_link": {"label": "Result of the hunt", "url": "%s"}}]}\n' "$page" >.partita/links.json
      fi
  artifacts:
    when: always
    expire_in: 30 days
    access: developer
    expose_as: hunt
    paths: [.partita/export/]
    reports:
      junit: .partita/export/junit.xml
      annotations: .partita/links.json
