package httptool

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// PresetNone declares class none explicitly.
const PresetNone = "none"

// Presets returns the valid values of Config.Preset.
func Presets() []string {
	var names []string
	for _, p := range presets() {
		names = append(names, p.name)
	}
	return names
}

// preset holds the default settings for an API convention. It declares only what the provider or
// specification documents, and omits what only the tool's operator can know.
type preset struct {
	name   string
	config Config
	// item makes the query use the call's URL followed by the key, instead of the call's URL alone.
	item bool
	// These are the preset's built-in response rules, grouped by where they apply:
	//   - errorCodes: calls;
	//   - progress: calls, queries and polls;
	//   - failures: calls, queries and polls of tools that write;
	//   - canceled: the same as failures, except for tools whose purpose is to cancel something.
	errorCodes, progress, failures, canceled []convention
	// storesBodies is set if a JSON body is the caller's own document, and never the service's report of an error.
	storesBodies bool
	// denies, if set, recognises a response that means 403 under another status.
	denies func(response) bool
}

func findPreset(name string) (preset, bool) {
	for _, p := range presets() {
		if p.name == name {
			return p, true
		}
	}
	return preset{}, false
}

// The Kubernetes annotations that record an object's operation and request digest.
const (
	atOperation = "/metadata/annotations/leasehold.dev~1operation-id"
	atDigest    = "/metadata/annotations/leasehold.dev~1request-digest"
)

// issueMark is the HTML comment that ties an issue to its operation. A query matches all of it, including the closing
// "-->", so that the ID of operation 1 does not match that of operation 10.
const issueMark = "<!-- leasehold operation ${operation_id} -->"

func presets() []preset {
	yes := true
	return []preset{
		{name: "stripe", errorCodes: []convention{stripeError}, failures: []convention{stripeFailure}, canceled: []convention{stripeCanceled}, config: Config{
			// docs.stripe.com/api/idempotent_requests, API v1: a key has up to 255 characters and
			// is kept for at least 24 hours. A repeated key replays the first response, including
			// server errors. A request that was refused for its parameters or for a concurrent
			// request is not stored. Requests are form-encoded.
			ContentType: "application/x-www-form-urlencoded",
			Key:         Key{Place: Place{Header: "Idempotency-Key"}, Format: formatRaw},
			Answers: []Rule{
				// docs.stripe.com/error-codes and docs.stripe.com/api/errors
				{Status: []int{409}, Pointer: "/error/code", In: []string{"idempotency_key_in_use"}, Means: string(tools.InProgress)},
				{Status: []int{400, 409}, Pointer: "/error/type", In: []string{"idempotency_error"}, Means: string(tools.KeyConflict)},
			},
			RemoteID:        "/id",
			ReplayHeader:    "Idempotent-Replayed",
			Capabilities:    Promise{Class: string(tools.ClassIdempotencyKey), Retention: 24 * time.Hour, RejectsMismatch: &yes, Repeatable: &yes},
			EvidenceHeaders: []string{"Stripe-Should-Retry"},
		}},
		{name: "ietf", config: Config{
			// draft-ietf-httpapi-idempotency-key-header-07: the key is a quoted RFC 9651 String.
			// 400 means that it is missing, 409 that the first request is in progress, and 422 that
			// it was used with another payload. Each server documents its own retention and whether
			// it compares payloads. 422 has no rule, because servers also use it for invalid requests:
			// byHTTP takes it for a key conflict only on a resend. The 409 is only recommended, so the preset is not repeatable.
			Key: Key{Place: Place{Header: "Idempotency-Key"}, Format: formatQuoted},
			Answers: []Rule{
				{Status: []int{http.StatusConflict}, Means: string(tools.InProgress)},
				{Status: []int{http.StatusBadRequest}, Means: string(tools.Rejected)},
			},
			Capabilities: Promise{Class: string(tools.ClassIdempotencyKey)},
		}},
		{name: "aws", errorCodes: []convention{awsError}, denies: awsDenies, failures: []convention{awsXMLFailure, awsJSONFailure}, config: Config{
			// docs.aws.amazon.com/ec2/latest/devguide/ec2-api-idempotency.html: a token has at most
			// 64 ASCII characters, and other services require at least 33. Reusing it with other
			// parameters, apart from region and zone, fails with IdempotentParameterMismatch.
			// Retention depends on the service.
			Key: Key{Place: Place{Param: "ClientToken"}, Format: formatShort, Length: 52},
			Answers: []Rule{
				{Status: []int{400, 409}, Contains: []string{"IdempotentParameterMismatch"}, Means: string(tools.KeyConflict)},
				// The token's instance was created and then terminated. An operator must decide
				// what follows.
				{Status: []int{400}, Contains: []string{"IdempotentInstanceTerminated"}, Means: string(tools.KeyConflict)},
			},
			Capabilities:    Promise{Class: string(tools.ClassIdempotencyKey), RejectsMismatch: &yes},
			EvidenceHeaders: []string{"X-Amzn-Requestid", "X-Amzn-Errortype"},
		}},
		{name: "aip-155", progress: []convention{googleOperation}, config: Config{
			// google.aip.dev/155: the key is a UUID, often restricted to version 4. A repeated
			// request returns the earlier success or the resource's current state. Keys are kept
			// for "any reasonable timeframe", and payloads need not be compared.
			Key: Key{Place: Place{Param: "request_id"}, Format: formatUUID4},
			Answers: []Rule{
				// A resource with this name exists. An earlier attempt may have created it, if the
				// request ID has expired.
				{Status: []int{409}, Pointer: "/error/status", In: []string{"ALREADY_EXISTS", "ABORTED"}, Means: string(tools.Unknown)},
			},
			RemoteID:       "/name",
			RemoteIDIsPath: &yes,
			Capabilities:   Promise{Class: string(tools.ClassIdempotencyKey)},
		}},
		{name: "kubernetes", item: true, config: Config{
			// kubernetes.io/docs/concepts/overview/working-with-objects/names: names are unique
			// within a kind, and a second create returns 409 with reason AlreadyExists. The
			// operation ID goes in an annotation, because it is not a valid label value.
			Key: Key{Place: Place{Pointer: "/metadata/name"}, Format: formatDNSLabel, Prefix: "op"},
			Marks: []Mark{
				{Place: Place{Pointer: atOperation}, Value: "${operation_id}"},
				{Place: Place{Pointer: atDigest}, Value: "${digest}"},
			},
			Answers: []Rule{
				// The query determines which operation owns the object.
				{Status: []int{http.StatusConflict}, Means: string(tools.Unknown)},
			},
			RemoteID: "/metadata/uid",
			Query: &Query{Owner: []Owned{
				{Pointer: atOperation, Is: "${operation_id}"},
				{Pointer: atDigest, Is: "${digest}"},
			}},
			Capabilities:    Promise{Class: string(tools.ClassDeterministicID)},
			EvidenceHeaders: []string{"Audit-Id"},
		}},
		{name: "s3", storesBodies: true, errorCodes: []convention{awsError}, denies: awsDenies, failures: []convention{awsXMLFailure}, config: Config{
			// docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes.html: If-None-Match:
			// * creates the object only if the name is free, and otherwise returns 412. 409
			// ConditionalRequestConflict means that the request lost a race before writing and can
			// be retried. Reads see a write immediately.
			Method: http.MethodPut,
			Key:    Key{Format: formatShort, Length: 52},
			Marks: []Mark{
				{Place: Place{Header: "If-None-Match"}, Value: "*"},
				{Place: Place{Header: "X-Amz-Meta-Operation-Id"}, Value: "${operation_id}"},
				{Place: Place{Header: "X-Amz-Meta-Request-Digest"}, Value: "${digest}"},
			},
			Answers: []Rule{
				{Status: []int{http.StatusPreconditionFailed}, Means: string(tools.Unknown)},
				{Status: []int{http.StatusConflict}, Contains: []string{"ConditionalRequestConflict"}, Means: string(tools.NotExecuted)},
			},
			Query: &Query{
				Method: http.MethodHead,
				Owner: []Owned{
					{Header: "X-Amz-Meta-Operation-Id", Is: "${operation_id}"},
					{Header: "X-Amz-Meta-Request-Digest", Is: "${digest}"},
				},
			},
			Capabilities:    Promise{Class: string(tools.ClassDeterministicID)},
			EvidenceHeaders: []string{"Etag", "X-Amz-Request-Id", "X-Amz-Version-Id", "X-Amz-Meta-Operation-Id"},
		}},
		{name: "issue-tracker", config: Config{
			// docs.github.com/rest/issues and similar APIs have no idempotency key or unique name.
			// Their search index lags, so the query lists the issues instead.
			Body:     `{"title": ${request/title}, "body": "${request/body}\n\n` + issueMark + `"}`,
			RemoteID: "/number",
			Query: &Query{
				Owner: []Owned{{Pointer: "/body", Contains: issueMark}},
				// GitHub returns 404 for a repository that the token cannot read.
				Answers: []Rule{{Status: []int{http.StatusNotFound}, Means: string(tools.Unknown)}},
			},
			// An edit can remove an issue's mark, so absence is no proof.
			Capabilities: Promise{Class: string(tools.ClassOperationQuery)},
		}},
		{name: presetPython, config: Config{Capabilities: Promise{Class: string(tools.ClassNone)}}},
		{name: PresetNone, config: Config{Capabilities: Promise{Class: string(tools.ClassNone)}}},
	}
}

// expand returns the effective configuration: the explicit settings, then the preset's, then the
// general defaults. It does not modify cfg.
func (cfg *Config) expand(c *checker) *Config {
	out := *cfg
	if cfg.Query != nil {
		q := *cfg.Query
		out.Query = &q
	}
	if len(cfg.Form) > 0 {
		out.ContentType = cmp.Or(out.ContentType, formType)
	}
	if p, ok := findPreset(cfg.Preset); ok {
		p.fill(&out, c)
	} else if cfg.Preset != "" {
		c.refuse("preset", "%q is not one of %s", cfg.Preset, strings.Join(Presets(), ", "))
	}
	out.Method = cmp.Or(out.Method, http.MethodPost)
	out.ContentType = cmp.Or(out.ContentType, "application/json")
	out.Key.Format = cmp.Or(out.Key.Format, formatRaw)
	out.Key.Length = cmp.Or(out.Key.Length, 32)
	out.Capabilities.Class = cmp.Or(out.Capabilities.Class, string(tools.ClassNone))
	out.Capabilities.MaxRequest = cmp.Or(out.Capabilities.MaxRequest, max(out.Timeout, verdict.DefaultMaxRequest))
	if q := out.Query; q != nil {
		q.Method = cmp.Or(q.Method, http.MethodGet)
		q.ContentType = cmp.Or(q.ContentType, "application/json")
	}
	return &out
}

// fill copies the preset's values into the unset fields of cfg.
func (p preset) fill(cfg *Config, c *checker) {
	if p.name == presetPython {
		fillPython(cfg)
	}
	of := p.config
	cfg.Method = cmp.Or(cfg.Method, of.Method)
	cfg.ContentType = cmp.Or(cfg.ContentType, of.ContentType)
	cfg.Body = cmp.Or(cfg.Body, of.Body)
	cfg.RemoteID = cmp.Or(cfg.RemoteID, of.RemoteID)
	cfg.RemoteIDIsPath = cmp.Or(cfg.RemoteIDIsPath, of.RemoteIDIsPath)
	cfg.ReplayHeader = cmp.Or(cfg.ReplayHeader, of.ReplayHeader)
	if (cfg.Key.Place == Place{}) && !cfg.usesKey() {
		cfg.Key.Place = of.Key.Place
	}
	if cfg.Key.Format == "" {
		cfg.Key.Format = of.Key.Format
		cfg.Key.Length = cmp.Or(cfg.Key.Length, of.Key.Length)
		cfg.Key.Prefix = cmp.Or(cfg.Key.Prefix, of.Key.Prefix)
	}
	cfg.Marks = slices.Concat(of.Marks, cfg.Marks)
	// Configured rules take precedence, because they are specific to the tool.
	cfg.Answers = slices.Concat(cfg.Answers, of.Answers)
	cfg.EvidenceHeaders = slices.Concat(of.EvidenceHeaders, cfg.EvidenceHeaders)
	if of.Query != nil {
		p.fillQuery(cfg)
	}

	caps := &cfg.Capabilities
	caps.Class = cmp.Or(caps.Class, of.Capabilities.Class)
	if caps.Class == of.Capabilities.Class {
		caps.Retention = cmp.Or(caps.Retention, of.Capabilities.Retention)
		if caps.RejectsMismatch == nil {
			caps.RejectsMismatch = of.Capabilities.RejectsMismatch
		}
		if caps.Attempts == 0 && !isStripeDelete(cfg) {
			caps.Repeatable = cmp.Or(caps.Repeatable, of.Capabilities.Repeatable)
		}
	}
	if caps.MaxRequest == 0 && p.name != PresetNone {
		// No provider documents max_request, so a default would be an unfounded guarantee.
		c.refuse("capabilities.max_request", "is missing: preset %s cannot know how long a request may still be executed after its caller stopped waiting", p.name)
	}
	looks := func(o Owned) bool { return o.Contains == issueMark }
	if of.Query != nil && slices.ContainsFunc(cfg.Query.Owner, looks) && !strings.Contains(cfg.Body, issueMark) {
		c.refuse("body", "must hold the mark %s, which the query looks for", issueMark)
	}
}

func (p preset) fillQuery(cfg *Config) {
	if cfg.Query == nil {
		cfg.Query = &Query{}
	}
	q, of := cfg.Query, p.config.Query
	q.Method = cmp.Or(q.Method, of.Method)
	if q.URL == "" && !strings.Contains(cfg.URL, "?") {
		q.URL = cfg.URL
		if p.item {
			q.URL = strings.TrimRight(cfg.URL, "/") + "/${key}"
		}
	}
	if len(q.Owner) == 0 {
		q.Owner = of.Owner
	}
	q.Answers = slices.Concat(q.Answers, of.Answers)
}

// usesKey reports whether a template of the call already contains ${key}.
func (cfg *Config) usesKey() bool {
	const placeholder = "${" + exprKey + "}"
	in := func(p Param) bool { return strings.Contains(p.Value, placeholder) }
	return strings.Contains(cfg.URL, placeholder) || strings.Contains(cfg.Body, placeholder) ||
		slices.ContainsFunc(slices.Concat(cfg.Headers, cfg.Params, cfg.Form), in)
}
