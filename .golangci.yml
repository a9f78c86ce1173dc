# Run with `make lint`. Rules that no linter can express are tests in test/docs/repo.
version: "2"

run:
  # CI runs the linter at the lowest priority, beside tests.
  timeout: 60m
  build-tags: [ci, release, suite, compat, k8s, trained, frameworks, deploys, slowtools]
  modules-download-mode: readonly
  # An editor may run the linter at the same time.
  allow-parallel-runners: true

linters:
  default: none
  # govet is omitted because `make lint` runs go vet itself.
  # contextcheck is omitted because sessions, batches and clean-up use their own contexts
  # on purpose, and it reported nothing else.
  enable:
    - bodyclose # an unclosed response holds a connection, and then a slot
    - depguard # import rules
    - errcheck # an unchecked write may have failed
    - errorlint # == and type assertions miss wrapped errors
    - exhaustive # every switch must handle a new status or outcome
    - forbidigo # forbidden calls
    - gochecknoinits # dependencies are passed, not registered
    - gomoddirectives # replace and exclude do not apply to users of the module
    - gosec
    - ineffassign
    - noctx # a request, dial or command without a context has no deadline
    - nolintlint # a suppression names its linter and its reason
    - sloglint # constant messages, fixed keys, no global logger
    - staticcheck
    - unused

  settings:
    errcheck:
      exclude-functions:
        # A failed write to the terminal cannot be reported.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln

    exhaustive:
      # Most kinds of jsontext and reflect never occur, so check only our own types.
      only-types: ['^github\.com/leasehold/leasehold/']
      # A default branch would hide a new status.
      default-signifies-exhaustive: false
      check: [switch]

    gomoddirectives:
      replace-allow-list: [github.com/leasehold/leasehold]
      replace-local: true
      exclude-forbidden: true

    sloglint:
      no-global: all # a global logger lacks the fixed keys
      static-msg: true # a constant message can be searched for
      no-mixed-args: true
      key-naming-case: snake
      context: scope # trace_id comes from the context

    # The exclusions at the end select these patterns by their message.
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|Until)$
          msg: the store must not use the local clock, because the database dates leases and claims
        - pattern: ^http\.(DefaultClient|DefaultTransport|Get|Head|Post|PostForm)$
          msg: the default client follows redirects and replays requests; use the shared client, which sends once
        - pattern: ^http\.(DefaultServeMux|Handle|HandleFunc|(ListenAnd)?Serve(TLS)?)$
          msg: the default server is shared by the whole process and has no timeouts
        - pattern: ^(net\.(FileListener|Listen(|Config|IP|Packet|TCP|UDP|Unix))|http\.Server\.ListenAndServe(TLS)?)$
          msg: an open port adds attack surface; use internal/app/httpserver
        - pattern: ^(fmt\.Print(|f|ln)|print|println)$
          msg: a library writes to the writer or logger that it was given
        - pattern: ^(os\.Exit|log\.(Fatal|Panic).*)$
          msg: only main ends the process, because exiting skips the release of leases and the flush of results
        - pattern: ^((pgx|pgconn|pgxpool)\.(Connect|ConnectConfig|ParseConfig|New)(WithOptions)?|stdlib\.OpenDB|pgxpool\.Pool\.(Acquire.*|Begin.*|CopyFrom|Exec|Ping|Query.*|SendBatch))$
          msg: the driver's errors quote the connection string; use internal/db/dbconn
        - pattern: ^store\.(Store|Open)$
          msg: direct use of the store skips validation and masking; use internal/control
        - pattern: ^(workflow\.)?Fail$
          msg: Fail is the workflow's own decision, and starts its undos; mark a limit of the engine with stepctx.Limit
        - pattern: ^slog\.SetDefault$
          msg: no mutable package state; pass the logger
        - pattern: ^prometheus\.(MustRegister|Register|DefaultRegisterer|DefaultGatherer)$
          msg: no mutable package state; pass the registry
        - pattern: ^testing\.(Short|(T|B|F|TB)\.Skip(f|Now)?)$
          msg: a skipped test passes without checking anything; use the build tag "full"

    depguard:
      rules:
        # test/docs/repo checks the imports between product packages. An entry is a prefix unless it ends in $.
        protocol:
          files: ["${base-path}/pkg/protocol/**", "!$test"]
          deny:
            - {pkg: net$, desc: "protocol uses no network"}
            - {pkg: os$, desc: "protocol reads no files and no environment"}
        role-tests:
          files: ["${base-path}/pkg/worker/**_test.go"]
          deny:
            - {pkg: github.com/leasehold/leasehold/pkg/dispatcher, desc: &alone "a role is tested without the other roles"}
            - {pkg: github.com/leasehold/leasehold/pkg/reconciler, desc: *alone}
        sender-tests:
          files: ["${base-path}/pkg/{dispatcher,reconciler}/**_test.go"]
          deny: [{pkg: github.com/leasehold/leasehold/pkg/worker, desc: *alone}]
        examples:
          files: ["${base-path}/examples/{agent,customadapter,guides,order,plans}/**"]
          deny: [{pkg: github.com/leasehold/leasehold/internal, desc: "a user's code cannot import internal packages"}]
        payments:
          list-mode: lax
          files: ["${base-path}/examples/payments/**", "!$test"]
          deny: [{pkg: github.com/leasehold/leasehold/, desc: "comparing its ledger with ours proves something only if they share no code"}]

        # Dependencies that only the excluded folders may import.
        http:
          files:
            - "${base-path}/pkg/{protocol,store,worker,workflow}/**"
            - "${base-path}/internal/db/{dbcall,dbquery}/**"
            - "!${base-path}/pkg/workflow/agent/internal/wire/**"
            - "!${base-path}/pkg/workflow/framework/**" # its client opens no connection
            - "!$test"
          deny: [{pkg: net/http$, desc: "a worker's effects go through the ledger, and a transaction never waits for HTTP"}]
        pgx:
          files:
            - "${base-path}/{cmd,internal,migrations,pkg}/**"
            - "!${base-path}/{migrations,pkg/store,pkg/client,pkg/tools/sqltool}/**"
            - "!${base-path}/internal/{db,testutil}/**"
            - "!${base-path}/internal/{app/exposure,tool/rules/database}.go"
            - "!$test"
          deny: [{pkg: github.com/jackc/pgx, desc: "only the store knows which driver errors mean that a write may have happened"}]
        goose:
          files: ["${base-path}/{cmd,internal,migrations,pkg}/**", "!${base-path}/migrations/**", "!$test"]
          deny:
            - {pkg: database/sql, desc: "it retries on a bad connection, which can repeat a write"}
            - {pkg: github.com/pressly/goose, desc: "only migrations changes the schema"}
        retry:
          files: ["${base-path}/{cmd,internal,migrations,pkg}/**", "!${base-path}/{migrations,internal/db/dbcall,pkg/store,pkg/client}/**", "!$test"]
          deny: [{pkg: github.com/sethvargo/go-retry, desc: "a retry is safe only where the code knows that nothing was written"}]
        redis:
          files: ["${base-path}/{cmd,internal,migrations,pkg}/**", "!${base-path}/internal/app/prefilter/**", "!$test"]
          deny: [{pkg: github.com/gomodule/redigo, desc: "a Redis lock must not be mistaken for a lease"}]
        kubernetes:
          files: ["${base-path}/{cmd,internal,migrations,pkg}/**", "!${base-path}/internal/failover/configmap/**", "!$test"]
          deny: [{pkg: k8s.io, desc: "the typed clients would be linked into every program"}]
        model-sdks:
          files: [$all, "!${base-path}/test/frameworks/**"]
          deny:
            - {pkg: github.com/openai/openai-go, desc: &sdk "its minor releases change types, which breaks applications that require another one"}
            - {pkg: github.com/anthropics/anthropic-sdk-go, desc: *sdk}
        viper:
          files: ["${base-path}/{cmd,internal,migrations,pkg}/**", "!${base-path}/internal/config/**", "!$test"]
          deny: [{pkg: github.com/spf13/viper, desc: "by default it ignores environment variables, lower-cases keys and reads 30 as 30ns"}]
        cobra:
          files: ["${base-path}/{cmd,internal,migrations,pkg}/**", "!${base-path}/{cmd,internal/app,internal/cli}/**", "!$test"]
          deny: [{pkg: github.com/spf13/cobra, desc: "a library has no command line"}]
        embedded-postgres:
          files: ["${base-path}/{cmd,internal,migrations,pkg}/**", "!${base-path}/internal/db/localpg/**", "!$test"]
          deny: [{pkg: github.com/fergusstrange/embedded-postgres, desc: "a production process must not be able to download a database server"}]
        otel:
          files: ["${base-path}/{cmd,internal,migrations,pkg}/**", "!${base-path}/{pkg/tracing,internal/observe/otlp}/**", "!$test"]
          deny: [{pkg: go.opentelemetry.io/otel, desc: "tracing decides what a span may contain"}]
        tink:
          files: ["${base-path}/{cmd,internal,migrations,pkg}/**", "!${base-path}/pkg/tools/datapolicy/**", "!$test"]
          deny: [{pkg: github.com/tink-crypto, desc: "keys and encryption stay in one package that can be audited"}]
        debug:
          files: ["${base-path}/{cmd,internal,migrations,pkg}/**", "!${base-path}/internal/observe/telemetry/admin.go", "!$test"]
          deny:
            - {pkg: net/http/pprof, desc: &mux "it registers itself on the default server"}
            - {pkg: expvar, desc: *mux}

        everywhere:
          files: [$all]
          deny:
            - {pkg: log$, desc: use slog with fixed keys}
            - {pkg: math/rand$, desc: "use math/rand/v2, which needs no seed"}
            - {pkg: github.com/pkg/errors, desc: use fmt.Errorf with %w}
            - {pkg: gopkg.in/yaml, desc: "use go.yaml.in/yaml/v3, the maintained module"}
            - {pkg: go.yaml.in/yaml/v4, desc: "use v3; v4 refuses or misreads files that releases accept, such as [python3, -]"}
            - {pkg: github.com/lib/pq, desc: "use pgx; drivers differ in how they report a lost response"}
            - {pkg: github.com/stretchr/testify, desc: "use testing and go-cmp; assertions that continue hide the first failure"}
            - {pkg: github.com/golang/mock, desc: &mock tests use real PostgreSQL and real HTTP servers}
            - {pkg: go.uber.org/mock, desc: *mock}
            - {pkg: github.com/DATA-DOG/go-sqlmock, desc: a mocked database proves nothing about locks and clocks}

    gosec:
      # Omitted: the taint rules, G104 (errcheck covers it), G204 and G304 (the product starts
      # PostgreSQL and reads configured files), G404 (jitter needs no secure randomness)
      # and G115 (it flags every integer conversion).
      config:
        # The local PostgreSQL runs as a different user than the one that downloaded it,
        # so its programs and folders must be world-readable.
        G301: "0755"
        G302: "0755"
        G306: "0644"
      includes:
        - G102 # listening on every interface
        - G108 # pprof exposed by an import
        - G110 # unbounded decompression
        - G111 # serving the root folder
        - G112 # a server without a header timeout
        - G114 # a server without any timeout
        - G116 # bidirectional control characters in source
        - G203 # unescaped HTML
        - G301 # world-writable directories
        - G302 # world-writable files
        - G305 # path traversal when extracting an archive
        - G306 # world-writable files
        - G402 # TLS without verification
        - G403 # short keys
        - G501 # md5
        - G505 # sha1

    staticcheck:
      checks:
        - all
        # ST1000 requires a package doc. These three checks on the form of other doc comments are noise.
        - -ST1020
        - -ST1021
        - -ST1022
        # Quick fixes are only suggestions.
        - -QF*

    nolintlint:
      require-explanation: true
      require-specific: true
      allow-unused: false

  exclusions:
    # No preset is used, because each hides a class of findings without a reason.
    warn-unused: false
    rules:
      - linters: [forbidigo]
        text: the store must not use the local clock
        path-except: ^(pkg/store|internal/db/(dbcall|dbquery))/
      - linters: [forbidigo]
        text: use internal/control
        path-except: ^internal/(api|cli|console|failover/audit)/
      # root, schema and ledger open the store for control. The others only read: completions, probes, spans and unmasked exports.
      - linters: [forbidigo]
        text: use internal/control
        path: ^internal/cli/(root|schema|ledger|complete|console_admin|trace|run_export)\.go$
      # Tests measure elapsed time, open stores and start servers.
      - linters: [forbidigo]
        text: the store must not use the local clock|use internal/(control|app/httpserver)
        path: _test\.go$
      # localpg and `leasehold dev` listen briefly to find free ports. The others simulate remote services.
      - linters: [forbidigo]
        text: use internal/app/httpserver
        path: ^(internal/(app/httpserver/|db/localpg/|cli/dev|testutil/)|pkg/tools/toolstest/|(test|bench|examples)/)
      # These connect only to servers that they have started, with generated passwords.
      - linters: [forbidigo]
        text: use internal/db/dbconn
        path: ^(internal/(db/dbconn|db/localpg|testutil)|test|bench|examples|deploy)/|_test\.go$
      # Workflows decide; the engine does not.
      - linters: [forbidigo]
        text: Fail is the workflow's own decision
        path: ^(internal/testutil|test|bench|examples|deploy)/|_test\.go$
      # Programs print their output.
      - linters: [forbidigo]
        text: a library writes to the writer
        path: ^(cmd|examples|bench)/|/cmd/|_test\.go$
      - linters: [forbidigo]
        text: only main ends the process
        path: /main\.go$|_test\.go$
      # A deferred Close is for reads and failure paths. After a write, Close is called
      # directly, because its error means that the write was lost.
      - linters: [errcheck]
        source: ^\s*defer\s.*(Close|RemoveAll)\(
      # A test asserts what matters to it, and its resources end with it.
      - linters: [errcheck, exhaustive, gosec, noctx]
        path: _test\.go$
      # Listen does not block.
      - linters: [noctx]
        text: net\.Listen must not be called
      # Examples stay short for newcomers, and end with their terminal.
      - linters: [noctx]
        path: ^examples/
      # The deprecated workflow API is released, so tests and benchmarks keep using it.
      - linters: [staticcheck]
        text: 'SA1019: \S+/pkg/workflow\.(New|Run\)\.(Call|Do|Input)) is deprecated'
        path: _test\.go$|^(test|bench|internal/testutil)/
      # So are the store's deprecated reads.
      - linters: [staticcheck]
        text: 'SA1019: .* is deprecated: It serves only Leasehold.s console'
        path: _test\.go$
      # An external test package needs no package doc.
      - linters: [staticcheck]
        text: ST1000
        path: _test\.go$

formatters:
  enable:
    - gofumpt

issues:
  # Report every finding. A capped list makes a clean-up look finished.
  max-issues-per-linter: 0
  max-same-issues: 0
