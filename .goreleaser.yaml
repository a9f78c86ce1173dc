# Run with `make release`, which checks the tree first. See RELEASING.md.
version: 2
project_name: leasehold
dist: dist/goreleaser

# Snapshot mode takes any version, needs no git tag and publishes nothing.
snapshot:
  version_template: "{{ .Env.VERSION }}"

builds:
  - &program
    id: dispatcher
    binary: dispatcher
    main: ./cmd/dispatcher
    goos: [linux]
    goarch: [amd64, arm64]
    # The builder's own Go settings would change the output.
    env: [CGO_ENABLED=0, GOFLAGS=, GOWORK=off, GOEXPERIMENT=]
    flags: [-trimpath, -buildvcs=false, -mod=readonly]
    ldflags: ["-s -w -X github.com/leasehold/leasehold/internal/app.Version={{ .Version }}"]
    mod_timestamp: "{{ .Env.SOURCE_DATE_EPOCH }}"
  - {<<: *program, id: leasehold, binary: leasehold, main: ./cmd/leasehold, goos: [linux, darwin]}
  - {<<: *program, id: reconciler, binary: reconciler, main: ./cmd/reconciler}
  - {<<: *program, id: worker, binary: worker, main: ./cmd/worker}

archives:
  - name_template: "leasehold_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    wrap_in_directory: true
    allow_different_binary_count: true
    # Fixed owners, modes and times make the archive reproducible.
    builds_info: {owner: root, group: root, mode: 0755}
    files:
      - src: "{LICENSE,README.md,SECURITY.md,config.example.yaml}"
        info: {owner: root, group: root, mode: 0644, mtime: "{{ .Env.DATE }}"}

sboms:
  - documents: ["leasehold_{{ .Version }}_{{ .Os }}_{{ .Arch }}.cdx.json"]
    # Syft adds a random serial number, the current time and, for files, a temporary path.
    # All three are removed, so that the SBOM is reproducible.
    cmd: bash
    args:
      - -c
      - >-
        set -o pipefail; syft scan $artifact --source-name leasehold --source-version {{ .Version }} -o cyclonedx-json
        | grep -Ev '^ *"(serialNumber|timestamp)":' >$document
    env: [SYFT_CHECK_FOR_APP_UPDATE=false, SYFT_FORMAT_PRETTY=true, SYFT_FILE_METADATA_SELECTION=none]

checksum:
  name_template: SHA256SUMS
