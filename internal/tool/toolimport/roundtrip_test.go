package toolimport_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/tool/toolimport"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

const secret = "s3cret-value"

func TestMain(m *testing.M) {
	for _, name := range []string{"KEY", "2_KEY", "TOKEN", "2_TOKEN", "USERNAME", "PASSWORD", "SECRET"} {
		os.Setenv("TOOL_API_"+name, secret)
	}
	openapi3filter.RegisterBodyDecoder("application/scim+json", openapi3filter.JSONBodyDecoder)
	openapi3filter.RegisterBodyDecoder("application/x-www-form-urlencoded", decodeForm)
	os.Exit(m.Run())
}

// The verdicts on an operation. Only the first counts as working.
const (
	valid        = "valid"
	refused      = "refused"
	notGenerated = "no call generated"
	notJudged    = "beyond the validator"
	invalid      = "invalid"
)

// LEASEHOLD_TEST_OPENAPI names a folder of other documents, of whose operations 95 % must work.
// Each operation gets three calls, from the required fields to all, and kin-openapi validates them.
// The test itself decodes JSON in form fields, which that validator cannot. Results:
//
//   - paypal/paypal-rest-api-specifications at ec4d8f3: 154 of 162 operations are valid. Six with a multipart body
//     are refused. Two are not fully checked: one has a lookahead pattern, and one an optional field that no value fits.
//   - twilio/twilio-oai at d50069b: all 1,447 are valid. 55 of them need that decoder.
func TestGeneratedCallsFitTheirDocuments(t *testing.T) {
	t.Parallel()
	folder, percent := os.Getenv("LEASEHOLD_TEST_OPENAPI"), 95
	if folder == "" {
		folder, percent = "testdata", 100
	}
	s := newService(t)
	counts, total := map[string]int{}, 0
	for _, file := range must(filepath.Glob(filepath.Join(folder, "*.[jy][sam]*"))) {
		doc, original := must(toolimport.Load(file)), must(openapi3.NewLoader().LoadFromFile(file))
		for _, op := range doc.Operations {
			verdict, err := s.judge(t, doc, original, op)
			counts[verdict]++
			total++
			if err != nil {
				t.Logf("%s: %s %s: %.500v", verdict, filepath.Base(file), op.ID, strings.Join(strings.Fields(err.Error()), " "))
			}
		}
	}
	t.Logf("%d operations: %v", total, counts)
	if total == 0 || counts[invalid] > 0 || counts[valid]*100 < total*percent {
		t.Errorf("want no invalid request, and %d %% valid operations", percent)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type received struct {
	*http.Request
	body []byte
}

// service is a loopback server that issues tokens and records other requests.
type service struct {
	url      string
	requests chan received
}

func newService(t *testing.T) *service {
	s := &service{requests: make(chan received, 1)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path == "/test-token" {
			fmt.Fprintf(w, `{"access_token": %q, "token_type": "Bearer"}`, secret)
			return
		}
		select {
		case s.requests <- received{r.Clone(context.Background()), must(io.ReadAll(r.Body))}:
		default:
			t.Errorf("an extra request to %s", r.URL)
		}
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func write(t *testing.T, content string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "api.yaml")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// load builds the tool of a printed section, as a dispatcher does. It contacts only s.
func (s *service) load(t *testing.T, section []byte) (tools.Tool, *jsonschema.Schema) {
	t.Helper()
	factory := httptool.Factory()
	factory.New = func(name string, settings any, deps tools.Deps) (tools.Adapter, tools.Capabilities, error) {
		c := settings.(*httptool.Config)
		if !strings.HasPrefix(c.URL, s.url+"/") {
			t.Fatalf("%s is not the test's server", c.URL)
		}
		if c.Auth.OAuth2 != nil {
			c.Auth.OAuth2.TokenURL = s.url + "/test-token"
		}
		return httptool.Factory().New(name, c, deps)
	}
	cfg := must(config.Load(config.Options{File: write(t, string(section))}))
	registry := must(config.BuildRegistry(cfg, []tools.Factory{factory}, tools.Deps{}))
	t.Cleanup(func() { registry.Close() })
	tool, _ := registry.Get(cfg.Tools[0].Name)
	compiler := jsonschema.NewCompiler()
	compiler.AssertFormat() // otherwise the generator cannot see formats
	compiler.RegisterFormat(&jsonschema.Format{Name: "byte", Validate: func(any) error { return nil }})
	compiler.AddResource("urn:input", must(jsonschema.UnmarshalJSON(bytes.NewReader(cfg.Tools[0].InputSchema.JSON()))))
	return tool, must(compiler.Compile("urn:input"))
}

func (s *service) send(t *testing.T, tool tools.Tool, call []byte) (received, error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	outcome := tool.Adapter.Call(ctx, tools.Request{OperationID: "op-1", Tool: tool.Name, Body: call, Attempt: 1})
	select {
	case r := <-s.requests:
		return r, nil
	default:
		return received{}, fmt.Errorf("%s: %s", outcome.Kind, outcome.Detail)
	}
}

// judge sends three calls: with the required fields, with those of an optional body too, and with all fields.
func (s *service) judge(t *testing.T, doc *toolimport.Document, original *openapi3.T, op toolimport.Operation) (verdict string, reason error) {
	section, err := doc.Import([]string{op.Method + " " + op.Path}, toolimport.Options{Prefix: "api", BaseURL: s.url})
	if err != nil {
		return refused, err
	}
	tool, schema := s.load(t, section)
	item := original.Paths.Value(op.Path)
	route := &routers.Route{Spec: original, Path: op.Path, PathItem: item, Method: op.Method, Operation: item.GetOperation(op.Method)}
	verdict = valid
	for _, depth := range []int{0, 1, 100} {
		g := generator{Rand: rand.New(rand.NewPCG(1, 2)), optionalDepth: depth}
		call, ok := g.value(0, schema)
		if !ok {
			verdict, reason = notGenerated, schema.Validate(call)
			continue
		}
		r, err := s.send(t, tool, must(json.Marshal(call)))
		if err == nil {
			err = cmp.Or(checkComplete(r, call.(map[string]any)), validate(t.Context(), route, r))
		}
		if errors.Is(err, errors.ErrUnsupported) {
			verdict, reason = notJudged, err
		} else if err != nil {
			return invalid, err
		}
	}
	return verdict, reason
}

// checkComplete looks for each value of the call, because a validator accepts a request that has lost optional ones.
func checkComplete(r received, call map[string]any) error {
	var headers strings.Builder
	r.Header.Write(&headers)
	sent := map[string]string{"path": r.URL.Path, "query": fmt.Sprint(r.URL.Query()), "headers": headers.String()}
	if r.Header.Get("Content-Type") == "application/x-www-form-urlencoded" {
		sent["body"] = strings.ReplaceAll(fmt.Sprint(must(url.ParseQuery(string(r.body)))), `\u0026`, "&")
	} else if len(r.body) > 0 {
		if want := must(json.Marshal(call["body"])); !bytes.Equal(r.body, want) {
			return fmt.Errorf("the body is %s, want %s", r.body, want)
		}
		delete(call, "body")
	}
	for group, value := range call {
		counts := map[string]int{}
		countLeaves(value, counts)
		for leaf, count := range counts {
			if strings.Count(sent[group], leaf) < count {
				return fmt.Errorf("%s lacks %q: %s", group, leaf, sent[group])
			}
		}
	}
	return nil
}

func countLeaves(value any, counts map[string]int) {
	switch v := value.(type) {
	case map[string]any:
		for _, child := range v {
			countLeaves(child, counts)
		}
	case []any:
		for _, child := range v {
			countLeaves(child, counts)
		}
	case string:
		counts[v]++
	default:
		counts[string(must(json.Marshal(v)))]++
	}
}

// validate returns errors.ErrUnsupported if the validator cannot judge the whole request.
func validate(ctx context.Context, route *routers.Route, r received) error {
	variable := regexp.MustCompile(`\\\{(.+?)\\\}`)
	quoted := regexp.QuoteMeta(route.Path)
	values := regexp.MustCompile("^" + variable.ReplaceAllString(quoted, "([^/]+)") + "$").FindStringSubmatch(r.URL.EscapedPath())
	if values == nil || r.Method != route.Method {
		return fmt.Errorf("sent to %s %s", r.Method, r.URL)
	}
	params := map[string]string{}
	for i, name := range variable.FindAllStringSubmatch(quoted, -1) {
		params[strings.ReplaceAll(name[1], `\`, "")] = must(url.PathUnescape(values[i+1]))
	}
	if len(r.body) == 0 {
		r.Header.Del("Content-Type") // a tool sends an omitted form with its type, which the validator takes for a body
	}
	var unchecked error
	r.Body = io.NopCloser(bytes.NewReader(r.body))
	err := openapi3filter.ValidateRequest(ctx, &openapi3filter.RequestValidationInput{
		Request: r.Request, PathParams: params, Route: route,
		Options: &openapi3filter.Options{
			SkipSettingDefaults: true, RejectWhenRequestBodyNotSpecified: true, AuthenticationFunc: authenticate,
			RegexCompiler: func(expr string) (openapi3.RegexMatcher, error) {
				re, err := regexp.Compile(expr)
				if err != nil {
					return uncheckedPattern(func() { unchecked = fmt.Errorf("%w: valid but for a pattern: %w", errors.ErrUnsupported, err) }), nil
				}
				return re, nil
			},
		},
	})
	return cmp.Or(err, unchecked)
}

// decodeForm adds fields that hold JSON to the validator's decoder, which refuses them or reads them as null.
func decodeForm(body io.Reader, header http.Header, ref *openapi3.SchemaRef, encoding openapi3filter.EncodingFn) (any, error) {
	raw := string(must(io.ReadAll(body)))
	rest, fields := *ref.Value, map[string]any{}
	rest.Properties = maps.Clone(rest.Properties)
	for name, property := range ref.Value.Properties {
		element := cmp.Or(property.Value.Items, property).Value
		if encoding(name) != nil || element.Type != nil && !element.Type.Is("object") {
			continue
		}
		delete(rest.Properties, name)
		values := must(url.ParseQuery(raw))[name]
		if len(values) == 0 {
			continue
		}
		text := strings.Join(values, ",")
		if property.Value.Items != nil {
			text = "[" + text + "]"
		}
		var value any
		if err := json.Unmarshal([]byte(text), &value); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		fields[name] = value
	}
	others, err := openapi3filter.UrlencodedBodyDecoder(strings.NewReader(raw), header, rest.NewRef(), encoding)
	if err == nil {
		maps.Copy(fields, others.(map[string]any))
	}
	return fields, err
}

type uncheckedPattern func()

func (report uncheckedPattern) MatchString(string) bool {
	report()
	return true
}

func authenticate(_ context.Context, in *openapi3filter.AuthenticationInput) error {
	r, scheme := in.RequestValidationInput.Request, in.SecurityScheme
	_, got, _ := strings.Cut(r.Header.Get("Authorization"), "Bearer ")
	switch {
	case scheme.Scheme == "basic":
		_, got, _ = r.BasicAuth()
	case scheme.In == "header":
		got = r.Header.Get(scheme.Name)
	case scheme.In == "query":
		got = r.URL.Query().Get(scheme.Name)
	case scheme.In == "cookie":
		_, got, _ = strings.Cut(r.Header.Get("Cookie"), scheme.Name+"=")
	}
	if got != secret {
		return errors.New("no credentials for " + in.SecuritySchemeName)
	}
	return nil
}
