# The workflows of .github/workflows for GitLab: ci for every change, nightly by a schedule, soak by hand. .ci/run
# defines the steps. The runner must allow privileged containers, for docker:dind and for network namespaces.
default:
  image: golang:1.27

stages: [ci, long]

workflow:
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_OPEN_MERGE_REQUESTS # these have a pipeline of their own for each push
      when: never
    - when: always

variables:
  GOMODCACHE: $CI_PROJECT_DIR/.cache/mod
  GOCACHE: $CI_PROJECT_DIR/.cache/build

.go:
  timeout: 45m # GitLab ignores a timeout under default
  cache:
    key: go
    paths: [.cache]

.docker:
  extends: .go
  services: ['docker:29-dind']
  variables:
    DOCKER_HOST: tcp://docker:2375
    DOCKER_TLS_CERTDIR: ''
  artifacts:
    when: always
    paths: [results/runs]
    exclude: ["results/**/nodes/*/data*/**/*", "results/**/nodes/*/image-*/**/*"]

tests:
  extends: .go
  stage: ci
  rules:
    - if: $CI_PIPELINE_SOURCE != "schedule"
  parallel:
    matrix:
      - STEPS: check test
      - STEPS: lint browser
      - STEPS: race
      - STEPS: simulator crashes seeded
  script:
    - .ci/run $STEPS

clusters:
  extends: .docker
  stage: ci
  rules:
    - if: $CI_PIPELINE_SOURCE != "schedule"
  before_script:
    - apt-get update -qq && apt-get install -y -qq docker.io
  parallel:
    matrix:
      - STEPS: clusters
      - STEPS: runs mutants liars
  script:
    - .ci/run $STEPS

run:
  extends: .docker
  stage: ci
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
      variables: {DURATION: 5m}
    - if: $CI_PIPELINE_SOURCE != "schedule"
      variables: {DURATION: 10m}
  script:
    - .ci/run long
  artifacts:
    reports:
      junit: results/runs/run/*/junit.xml

nightly:
  extends: .docker
  stage: long
  timeout: 6h
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  cache:
    key: failed
    when: always
    paths: [.cache, results, '**/testdata/fuzz']
  script:
    - .ci/run nightly

batch:
  extends: .docker
  stage: long
  timeout: 6h
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  cache:
    key: batch
    when: always
    paths: [.cache, results/failed-before.json, results/failures, results/crash-points]
  script:
    - .ci/run batch
  artifacts:
    paths: [results]
    reports:
      junit: results/runs/batch/*/junit.xml

verdicts:
  extends: .go
  stage: long
  timeout: 6h
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  parallel:
    matrix:
      - STEPS: reseeded
      - STEPS: checkers
      - STEPS: benchmark
      - STEPS: calibrate
  script:
    - .ci/run $STEPS

gallery:
  extends: .docker
  stage: long
  timeout: 6h
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  parallel: 6
  variables:
    SHARD: auto
  before_script:
    - apt-get update -qq && apt-get install -y -qq docker.io
  script:
    - .ci/run gallery

soak:
  extends: .docker
  stage: long
  timeout: 6h
  rules:
    - if: $CI_PIPELINE_SOURCE != "schedule"
      when: manual
      allow_failure: true
  variables:
    DURATION: 2h
  script:
    - .ci/run soak
