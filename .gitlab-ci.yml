# The workflows of .github/workflows for GitLab: ci for every change, nightly by a schedule, soak by hand. The runner must allow
# privileged containers, which docker:dind needs.
default:
  image: golang:1.26
  timeout: 30m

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

test:
  extends: .go
  stage: ci
  rules:
    - if: $CI_PIPELINE_SOURCE != "schedule"
  before_script:
    - apt-get update -qq && apt-get install -y -qq flake8 mypy shellcheck
  script:
    - make lint
    - make test

clusters:
  extends: .docker
  stage: ci
  rules:
    - if: $CI_PIPELINE_SOURCE != "schedule"
  before_script:
    - apt-get update -qq && apt-get install -y -qq docker.io iproute2 openssh-server tcsh
  script:
    - examples/redis/image.sh # which some of the next tests run
    - make cluster-tests

search:
  extends: .go
  stage: ci
  rules:
    - if: $CI_PIPELINE_SOURCE != "schedule"
  script:
    - make seeded-tests
    - make crash-tests SEEDS=400
    - make sweep

run:
  extends: .docker
  stage: ci
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
      variables: {DURATION: 5m}
    - if: $CI_PIPELINE_SOURCE != "schedule"
      variables: {DURATION: 10m}
  script:
    - make run ENV=docker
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
    - make nightly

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
    - make soak ENV=docker
