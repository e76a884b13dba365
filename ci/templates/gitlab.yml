# Hunts in your system every night, and briefly for each merge request. gitlab-root.yml says where this file goes.
# The manual is Partita's docs/nightly/ci.md.
spec:
  inputs:
    stage:
---
partita:
  stage: $[[ inputs.stage ]]
  needs: []
  # The night has none of your defaults, so the short hunt does without them too. Add `tags` here if your runners need them.
  inherit:
    default: false
    variables: false
  image: debian:12
  timeout: 2h
  resource_group: $CI_JOB_NAME_SLUG-$CI_COMMIT_REF_SLUG
  rules:
    - if: $PARTITA_HUNT == "1"
      variables:
        NIGHTS_BRANCH: $CI_COMMIT_REF_NAME
        STATE_POLICY: pull-push
        EXPORT_POLICY: push
    # A merge request has one of these two kinds of pipeline. It replays the findings of the nights, and changes none of them.
    - if: $CI_MERGE_REQUEST_ID || ($CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH && $CI_COMMIT_BRANCH != $CI_DEFAULT_BRANCH)
      variables:
        BUDGET: 2m
  variables:
    PARTITA_GIT: ""             # the URL of Partita's Git repository
    PARTITA_REV: ""             # the full hash of one of its commits
    PARTITA_URL: ""             # instead of those two, the URL of a binary that you built
    PARTITA_SHA256: ""          # and its SHA-256
    DEFINITION: mykv/mykv.toml
    BUDGET: 20m
    # At its `timeout`, a job loses its cache and its artifacts. So the script ends earlier. Raise both for a BUDGET above 80m.
    RUNNER_SCRIPT_TIMEOUT: 110m
    # Leave these as they are. The rule for the night overrides them.
    NIGHTS_BRANCH: $CI_DEFAULT_BRANCH
    STATE_POLICY: pull
    EXPORT_POLICY: pull
  cache:
    - key: partita-bin-$PARTITA_REV$PARTITA_SHA256
      paths: [.partita/bin/]
      when: always              # also after a failed job
    - key: $CI_JOB_NAME_SLUG-hunt-$CI_COMMIT_REF_SLUG
      paths: [.partita/hunt/corpus.json]
      policy: $STATE_POLICY
      when: always
    # Other branches can't read the caches of a protected one. They get this copy without secrets, which a night never reads.
    - key: $CI_JOB_NAME_SLUG-export-$NIGHTS_BRANCH
      paths: [.partita/export/corpus.json]
      unprotect: true
      policy: $EXPORT_POLICY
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
    # If the cache is lost, the findings come from the last artifact. A job's own token may not list pipelines, so create a masked
    # variable PARTITA_API_TOKEN with the scope read_api. Any error but a missing file fails the job, which would otherwise forget them.
    - |
      if [ -d .partita/export ]; then rm -rf .partita/hunt; mv .partita/export .partita/hunt; fi
      if [ -f .partita/hunt/corpus.json ]; then
        echo "The state of the hunt came from the cache."
      elif [ -z "$PARTITA_API_TOKEN" ]; then
        echo "The hunt begins without earlier findings: the cache has none, and PARTITA_API_TOKEN is not set."
      else
        apt-get install -y -qq --no-install-recommends ca-certificates curl jq
        reply=$(mktemp)
        get() { curl -sSL --retry 3 -H "Authorization: Bearer $PARTITA_API_TOKEN" -o "$reply" "$CI_API_V4_URL/projects/$CI_PROJECT_ID/$1" "${@:2}"; }
        get "pipelines?source=schedule&per_page=100" --fail --get --data-urlencode "ref=$NIGHTS_BRANCH"
        for pipeline in $(jq '.[].id' "$reply"); do
          get "pipelines/$pipeline/jobs" --fail
          job=$(jq --arg name "$CI_JOB_NAME" '.[] | select(.name == $name) | .id' "$reply")
          if [ -z "$job" ]; then continue; fi
          status=$(get "jobs/$job/artifacts/.partita/export/corpus.json" --write-out '%{http_code}')
          if [ "$status" = 404 ]; then continue; fi
          if [ "$status" != 200 ]; then echo "The artifact of job $job can't be read: HTTP $status." >&2; exit 1; fi
          install -D -m 644 "$reply" .partita/hunt/corpus.json
          echo "The state of the hunt came from the artifact of job $job."
          break
        done
      fi
      unset PARTITA_API_TOKEN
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
