# Linters for all Go code. Rules that are specific to Troupe's design are tests in bench/lint.
version: "2"

run:
  build-tags: [browser, qemu, rueidis]

linters:
  default: none
  enable:
    - gochecknoinits
    - godox
    - govet
    - ineffassign
    - lll
    - misspell
    - nolintlint
    - staticcheck
    - unused
  settings:
    lll:
      line-length: 120
      tab-width: 4
    nolintlint:
      require-explanation: true
      require-specific: true
    staticcheck:
      # The QF checks are editor suggestions, not findings.
      checks: [all, -QF*, -ST1000, -ST1003, -ST1016]

formatters:
  enable:
    - gofmt

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
