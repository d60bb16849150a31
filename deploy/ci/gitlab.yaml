# Add this job to .gitlab-ci.yml.
#
# The job has no rules, so it joins the pipelines that your other jobs run in. If your tests have
# rules, give it the same ones, and include the default branch: a merge request shows its findings
# only if that branch has a report to compare with.
#
# Never add a merge request rule to this job alone. GitLab would create a pipeline with only this
# job, and "Pipelines must succeed" would then ignore your tests.
contract:
  # Every pipeline has this stage, whatever its "stages" list. GitLab creates no pipeline with only
  # this stage, so change it to "test" if your project has no other job.
  stage: .pre
  image: golang:1
  variables:
    GIT_DEPTH: "0" # for the merge base
    GOTOOLCHAIN: auto # Go's images otherwise refuse a module that needs a newer Go
  script:
    - set -o pipefail
    - TARGET="${CI_MERGE_REQUEST_TARGET_BRANCH_NAME:-$CI_DEFAULT_BRANCH}"
    - git fetch origin "+refs/heads/$TARGET:refs/remotes/origin/$TARGET"
    - BASE="origin/$TARGET"
    # To include other services' consumers, add --services services.yaml to both commands.
    - go tool outboxgen diff --against "$BASE" --merge-base || true # check reports the same errors
    - go tool outboxgen check --against "$BASE" --merge-base --format gitlab ./... | tee code-quality.json
  artifacts:
    when: always
    reports:
      codequality: code-quality.json
