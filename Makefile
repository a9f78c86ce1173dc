# Commands for contributors. Each target does its own set-up.
.DEFAULT_GOAL := help
SHELL := bash

# Tests, linters and programs compile with the same settings, so they share one set of packages in
# Go's build cache. With -trimpath, so do checkouts in different folders.
export CGO_ENABLED := 0
# The compiler is faster without debug information, which the programs and tests omit anyway, and with
# fewer garbage collections. -toolexec keeps GOGC from the programs under test.
SHARED_FLAGS := -trimpath -gcflags=all=-dwarf=false '-toolexec=env GOGC=400'
export GOFLAGS := $(filter-out $(SHARED_FLAGS),$(shell go env GOFLAGS)) $(SHARED_FLAGS)

VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
# The build is static and reproducible.
GO_BUILD = CGO_ENABLED=0 go build -trimpath -buildvcs=false \
	-ldflags="-s -w -X github.com/leasehold/leasehold/internal/app.Version=$(VERSION)"
PROGRAMS = ./cmd/worker ./cmd/dispatcher ./cmd/reconciler ./cmd/leasehold ./examples/payments
# Set these on the command line. A variable of the same name in the environment must not push an image.
REGISTRY =
PROGRAM =
ARCH =
IMAGES = $(CURDIR)/dist/images
# argument quotes a variable of the command line for the shell. One in the environment must not leave out tests.
argument = '$(if $(filter command line,$(origin $1)),$(subst ','\'',$(value $1)))'
DOCS_PYTHON = venv=$$(.ci/venv.sh tools/docs/requirements.txt) && "$$venv/bin/python"

##@ Run and build

.PHONY: help
help: ## Show this list
	@awk -F ':.*## ' '/^##@ / { printf "\n%s\n", substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: demo
demo: ## Demonstrate recovery from a frozen worker and a crashed dispatcher
	@.ci/setup.sh demo
	@echo 'Downloading modules and compiling. The first build takes a few minutes; later ones take seconds.'
	@$(GO_BUILD) -o bin/ $(PROGRAMS) ./examples/demo
	@bin/demo -bin bin

.PHONY: install
install: ## Install the leasehold command and a sample service, as go install does
	go install -ldflags=-w ./cmd/leasehold ./examples/payments

.PHONY: build
build: ## Build the programs into bin/
	@mkdir -p bin
	$(GO_BUILD) -o bin/ $(PROGRAMS)

.PHONY: wheel
wheel: ## Build the Python package with the leasehold command in it, for this machine, in dist/wheel
	@rm -rf dist/wheel
	$(GO_BUILD) -o bin/ ./cmd/leasehold
	@VERSION='$(VERSION)' .ci/wheel.sh bin/leasehold "$$(go env GOOS)_$$(go env GOARCH)" dist/wheel

.PHONY: images
images: ## Build OCI images for VERSION in dist/images (REGISTRY=prefix: push; PROGRAM=dir: your own main; ARCH=amd64,arm64)
	@go run -C deploy/images . -root '$(CURDIR)' -out '$(IMAGES)' -version '$(VERSION)' -registry '$(REGISTRY)' \
		-program '$(if $(filter /%,$(firstword $(PROGRAM))),,$(if $(PROGRAM),$(CURDIR)/))$(PROGRAM)' $(if $(ARCH),-arch '$(ARCH)')

.PHONY: release
release: ## Build archives, wheels, SBOMs and checksums for VERSION in dist/ (ANYWAY=1: trial build)
	@VERSION='$(VERSION)' ANYWAY='$(ANYWAY)' .ci/release.sh

.PHONY: clean
clean: ## Remove bin/ and dist/
	rm -rf bin dist

##@ Quick tier

.PHONY: test
test: ## Run `go test ./...` with one shared PostgreSQL; needs only Go (PKG=packages; ONLY=regexp; TAGS=build tags; FLAGS: for go test)
	@.ci/test.sh quick $(call argument,PKG) $(call argument,ONLY) $(call argument,TAGS) $(call argument,FLAGS)

##@ CI tier (.ci/run runs these)

.PHONY: test-more
test-more: ## Run the tests that the build tag ci adds
	@.ci/setup.sh test
	@.ci/test.sh more

.PHONY: test-race
test-race: ## Run the quick tests of the concurrent packages with the race detector
	@.ci/setup.sh test
	@.ci/test.sh race

.PHONY: test-clients
test-clients: ## Install the Python and TypeScript clients and test them against real processes
	@.ci/setup.sh clients
	go test -tags suite -count=1 -parallel 4 -vet=off -timeout 15m ./test/clients

.PHONY: test-python
test-python: ## Test Python workflows and tools with real processes (ONLY=regexp; DURATION: go on with fresh seeds; SEED: the first seed)
	@.ci/setup.sh clients
	SEED='$(SEED)' DURATION='$(DURATION)' go test -tags suite -count=1 -parallel 6 -vet=off -timeout 0 -v -run '$(ONLY)' -skip '$(SKIP)' ./test/python

.PHONY: test-frameworks
test-frameworks: ## Test Go and Python agent frameworks through faults (ONLY=regexp: some of them, such as go-eino)
	@.ci/setup.sh clients
	go test -tags suite,frameworks -count=1 -parallel 6 -vet=off -timeout 40m -v -run '^TestFramework/($(ONLY))' ./test/frameworks
	go test -tags suite,frameworks -count=1 -parallel 2 -vet=off -timeout 40m -v -run '^TestFramework/($(ONLY))' ./test/python

.PHONY: compat
compat: ## Check each release's stored data, and the upgrade from the previous one (ONLY, SKIP=regexp; FIXTURE=0.10: store a new release's data)
	@.ci/setup.sh clients
	go test -tags compat -count=1 -vet=off -timeout 30m -v ./test/compat $(if $(FIXTURE),-run '^TestMakeFixture$$' -fixture '$(FIXTURE)',-run '$(ONLY)' -skip '$(SKIP)')

.PHONY: accept
accept: ## Run the acceptance experiments and print a report
	@.ci/setup.sh demo
	@mkdir -p artifacts
	@LEASEHOLD_ACCEPTANCE_REPORT=$(CURDIR)/artifacts go test -C test/acceptance -tags suite -count=1 -vet=off -parallel 4 -timeout 10m

.PHONY: programs
programs: ## Run generated workflows (DURATION: go on with fresh seeds; SEED: the first seed)
	@.ci/setup.sh demo
	@SEED='$(SEED)' DURATION='$(DURATION)' go test -tags suite -count=1 -vet=off -timeout 0 -v -run '^TestGeneratedPrograms(InMemory)?$$' ./test/property/replay

.PHONY: operators
operators: ## Run generated operator actions and restores (DURATION: go on with fresh seeds; SEED: the first seed; ONLY=advice, changes, idle, inputs, paste or undos: one kind of seed)
	@.ci/setup.sh demo
	@SEED='$(SEED)' DURATION='$(DURATION)' go test -tags suite -count=1 -vet=off -timeout 0 -v -run '^TestGeneratedOperators$$' ./test/property/operator

.PHONY: ordinary
ordinary: ## Count the decisions, failures and delays of a day of routine faults (DURATION: go on with fresh seeds; SEED: the first seed)
	@.ci/setup.sh clients
	@SEED='$(SEED)' DURATION='$(DURATION)' go test -tags suite -count=1 -vet=off -timeout 0 -v -run '^TestGeneratedDays$$' ./test/property/ordinary

.PHONY: test-checkout
test-checkout: ## Test examples/checkout, and run its programs through kills, freezes and a rollout
	@.ci/setup.sh demo
	go test -C examples/checkout -count=1 -vet=off ./...
	go test -tags suite -count=1 -vet=off -timeout 30m -v ./test/e2e/checkout

.PHONY: test-export
test-export: ## Run examples/export through a kill, a freeze, a shutdown and a cancellation
	@.ci/setup.sh demo
	go test -tags suite -count=1 -vet=off -timeout 15m -v -run '^TestExport' ./test/e2e/export

.PHONY: test-provision
test-provision: ## Test examples/provision, and run 100 clusters through kills, freezes and cancellations (SKIP=Cluster: without that run)
	@.ci/setup.sh demo
	go test -C examples/provision -count=1 -vet=off ./...
	go test -tags suite -count=1 -vet=off -timeout 50m -v -skip '$(SKIP)' ./test/e2e/provision

.PHONY: lint
lint: ## Run go vet, golangci-lint, ShellCheck and actionlint
	@.ci/setup.sh lint
	@.ci/lint.sh

.PHONY: lint-clients
lint-clients: ## Lint and type-check all Python, TypeScript and JavaScript, and check that the clients' types are current
	@.ci/setup.sh clients
	@.ci/clients.sh lint

# The Go test also checks the links that leave the site, for other files of the repository.
.PHONY: docs
docs: ## Build the manual's site in dist/docs/site, and check its links and the Python reference
	@.ci/setup.sh docs
	go test -count=1 -vet=off -run '^TestDocumentationLinksResolve$$' ./test/docs/repo
	@$(DOCS_PYTHON) tools/docs/python_reference.py --check
	@$(DOCS_PYTHON) -m unittest discover --buffer -s tools/docs
	@$(DOCS_PYTHON) tools/docs/build_site.py
	@echo 'To read it: python3 -m http.server -b 127.0.0.1 -d dist/docs/site'

##@ Release tier

# The benchmarks must only give each figure a value, because timings on a shared machine are unreliable.
.PHONY: check-release
check-release: ## Run all three tiers, on fresh databases
	@CI=1 LEASEHOLD_TEST_FRESH=1 $(MAKE) -j1 --keep-going test-all test-clients test-python test-frameworks lint lint-clients docs vuln lint-k8s upgraded compat programs operators accept chaos chaos-managed ordinary deploys test-checkout test-export test-provision slow-tools long-export test-pages test-k8s spec mutants bench SHORT=1 BENCH=-complete

.PHONY: test-rare
test-rare: ## Run the tests that the build tag release adds, and all product tests with the race detector
	@.ci/setup.sh test
	@.ci/test.sh rare

.PHONY: test-matrix
test-matrix: ## Test other PostgreSQL versions, query modes and modules
	@.ci/setup.sh test
	@for version in 15 16 18; do go run ./internal/testutil/pgtest/cmd/testcluster -version $$version -- true || exit 1; done
	@.ci/test.sh matrix

.PHONY: test-slow
test-slow: test-more test-rare test-matrix ## Run test-more, test-rare and test-matrix

.PHONY: test-all
test-all: test test-slow ## Run test and test-slow

.PHONY: chaos
chaos: ## Inject faults for DURATION (default 60s) and compare ledgers; SEED repeats a schedule
	@.ci/setup.sh demo
	@go run ./test/chaos -duration '$(or $(DURATION),60s)' -seed '$(or $(SEED),0)' $(CHAOS)

# Calls are sent only while a reconciler works, so it takes longer to meet every kind of fault.
.PHONY: chaos-managed
chaos-managed: ## Run chaos for DURATION (default 3m) with the settings of a managed server
	@$(MAKE) --no-print-directory chaos CHAOS=-managed DURATION='$(or $(DURATION),3m)'

.PHONY: deploys
deploys: ## Deploy generated edits under waiting runs (DURATION: go on with fresh seeds; SEED: the first seed)
	@.ci/setup.sh clients
	@SEED='$(SEED)' DURATION='$(DURATION)' go test -tags suite,deploys -count=1 -vet=off -timeout 0 -v -run '^TestDeploys$$' ./test/python

.PHONY: slow-tools
slow-tools: ## Test a Python call of three minutes and an outage of two, with default settings
	@.ci/setup.sh clients
	go test -tags suite,slowtools -count=1 -parallel 2 -vet=off -timeout 30m -v -run '^TestSlowTools' ./test/python

.PHONY: long-export
long-export: ## Run one export through faults and an outage, with default settings (DURATION of its work: default 20m, at least 3m)
	@.ci/setup.sh demo
	DURATION='$(DURATION)' go test -tags suite -count=1 -vet=off -timeout 0 -v -run '^TestLongExport' ./test/e2e/export

.PHONY: test-pages
test-pages: ## Check with Prometheus that a healthy fleet sends no page and each outage sends one (DURATION of the healthy part: default 30m)
	@.ci/setup.sh test
	DURATION='$(DURATION)' go test -tags suite -count=1 -vet=off -timeout 0 -v ./test/e2e/pages

.PHONY: spec
spec: ## Explore the protocol's model to its deep bounds, and replay it on PostgreSQL
	@.ci/setup.sh test
	go test -tags ci,release,suite -count=1 -vet=off -parallel 2 -timeout 30m -v -run 'Leases|InDepth|SQL' ./test/property/spec -faults 6 -faults2 3 -restore-faults 2

.PHONY: mutants
mutants: ## Remove each guard in turn and check that its test fails
	@.ci/setup.sh test
	@go run ./internal/testutil/pgtest/cmd/testcluster -- go run ./test/property/mutants -only '$(ONLY)'

.PHONY: test-manifests
test-manifests: ## Check the Helm chart and the Kustomize manifests against the product, without a cluster
	@.ci/setup.sh test
	go test -C deploy/test -count=1 -vet=off .

.PHONY: test-k8s
test-k8s: ## Follow the Helm and Kustomize guides on a real Kubernetes control plane, without containers
	@.ci/setup.sh k8s
	@.ci/k8s.sh go test -C deploy/test/cluster -tags k8s -count=1 -vet=off -timeout 30m -v

.PHONY: lint-k8s
lint-k8s: ## Run kube-linter on the manifests; compiling it takes several minutes
	go test -C deploy/test -tags k8s -count=1 -vet=off -timeout 30m -run KubeLinter

.PHONY: upgraded
upgraded: ## Build an example with the newest versions of the direct dependencies
	@.ci/upgraded.sh

.PHONY: vuln
vuln: ## Check for reachable vulnerabilities (SECURITY.md lists accepted ones)
	@.ci/vuln.sh

##@ On demand

.PHONY: bench
bench: ## Run the benchmarks (ALL=1: with Temporal; ONLY=regexp; SHORT=1: smoke test; REPORT=1: update the docs)
	@.ci/setup.sh bench
	@mkdir -p bin artifacts
	@cd bench && go build -o ../bin/bench .
	@bin/bench $(if $(SHORT),-short) $(if $(ALL),-all) -only '$(ONLY)' -commit '$(VERSION)' -json artifacts/bench/bench.json $(if $(REPORT),-report bench/RESULTS.md) -explain artifacts/bench $(BENCH)

.PHONY: fuzz
fuzz: ## Fuzz every target for FUZZTIME each (default 20s)
	@FUZZTIME='$(or $(FUZZTIME),20s)' .ci/fuzz.sh

.PHONY: test-model
test-model: ## Run the built-in agent and Eino's on the trained model in the file GGUF; needs llama-server (ONLY=regexp: some APIs, or eino)
	export LEASEHOLD_TEST_GGUF="$$(realpath '$(or $(GGUF),$(error set GGUF to a model file; see test/e2e/trained/doc.go))')" && \
		go test -tags trained -count=1 -vet=off -timeout 60m -v -run '/($(ONLY))' ./test/e2e/trained && \
		go test -C test/frameworks/eino -tags trained -count=1 -vet=off -timeout 60m -v -run '^TestTrainedModel/($(ONLY))'

##@ Format and generate

.PHONY: fmt
fmt: ## Format the code
	go tool -modfile=tools/go.mod gofumpt -w .

.PHONY: tidy
tidy: ## Run go mod tidy in every module
	@for mod in $$(.ci/modules.sh) tools; do (cd "$$mod" && echo "$$mod" && go mod tidy) || exit 1; done

.PHONY: client-types
client-types: ## Generate the clients' types from the OpenAPI document and the plan parser
	@.ci/setup.sh clients
	@.ci/clients.sh types
	@$(MAKE) python-reference

.PHONY: python-reference
python-reference: ## Generate docs/reference/python from the docstrings
	@.ci/setup.sh docs
	@$(DOCS_PYTHON) tools/docs/python_reference.py

.PHONY: screenshot
screenshot: ## Update the README's picture of the console
	@.ci/setup.sh test
	go test -tags ci,release -count=1 -vet=off -run '^TestReadmeScreenshot$$' ./internal/console
	cp artifacts/console/readme.png docs/console.png
