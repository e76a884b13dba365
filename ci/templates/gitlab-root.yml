# A schedule starts every job that has no rules, a deployment too. This file keeps your jobs out of the hunt's pipelines.
#
# 1. Move your .gitlab-ci.yml, unchanged, to .gitlab/jobs.yml, and put this file in its place.
# 2. Copy gitlab.yml to .gitlab/partita.yml, and fill in its `variables`.
# 3. Create a pipeline schedule with the variable PARTITA_HUNT set to 1. The project's settings must allow pipeline variables.
#    Schedules without it run your own jobs, as before.
include:
  # The hunt runs alone, in GitLab's default stages.
  - local: .gitlab/partita.yml
    inputs:
      stage: test
    rules:
      - if: $PARTITA_HUNT == "1"

  - local: .gitlab/jobs.yml
    rules:
      - if: $PARTITA_HUNT != "1"

  # Every pipeline has the stage .post, whatever its `stages` are. That stage alone makes no pipeline, so the short hunt only
  # joins the pipelines that you already have.
  - local: .gitlab/partita.yml
    inputs:
      stage: .post
    rules:
      - if: $PARTITA_HUNT != "1"
