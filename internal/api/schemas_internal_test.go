package api

import (
	"cmp"
	"encoding/json"
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
)

var update = flag.Bool("update", false, "rewrite schemas.json")

// sources has the declarations of this module's packages, by import path and type name.
type sources map[string]map[string]typeDoc

// of returns the comments and constants of a type. Its fields have their Go names.
func (s sources) of(t *testing.T, typ reflect.Type) typeDoc {
	t.Helper()
	dir, own := strings.CutPrefix(typ.PkgPath(), "github.com/leasehold/leasehold/")
	if own && s[dir] == nil {
		s[dir] = map[string]typeDoc{}
		files, _ := filepath.Glob(filepath.Join("../..", dir, "*.go"))
		for _, name := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, decl := range file.Decls {
				if decl, ok := decl.(*ast.GenDecl); ok {
					addDeclaration(s[dir], decl)
				}
			}
		}
	}
	return s[dir][typ.Name()]
}

func addDeclaration(docs map[string]typeDoc, decl *ast.GenDecl) {
	for _, spec := range decl.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			d := docs[spec.Name.Name]
			d.Doc = withoutSubject(spec.Name.Name, prose(spec.Doc, decl.Doc)) + d.Doc
			d.Fields = map[string]string{}
			if s, ok := spec.Type.(*ast.StructType); ok {
				for _, f := range s.Fields.List {
					for _, name := range f.Names {
						d.Fields[name.Name] = prose(f.Doc, f.Comment)
					}
				}
			}
			docs[spec.Name.Name] = d
		case *ast.ValueSpec:
			if decl.Tok != token.CONST || spec.Type == nil {
				continue
			}
			name, value := types.ExprString(spec.Type), strings.Trim(types.ExprString(spec.Values[0]), `"`)
			d := docs[name]
			if meaning := prose(spec.Doc, spec.Comment); meaning != "" {
				d.Doc += "\n- `" + value + "`: " + strings.TrimPrefix(meaning, spec.Names[0].Name+" ")
			}
			d.Values = append(d.Values, value)
			docs[name] = d
		}
	}
}

var (
	lineBreak = regexp.MustCompile(`(\S)\n(\S)`)
	docLink   = regexp.MustCompile(`\[([\w.]+)\]`)
	goName    = regexp.MustCompile(`\b[A-Z]\w+`)
	sentence  = regexp.MustCompile(`.+?(\. |$)`)
	// goOnly matches a sentence that is meant for the users of a Go package: it names a package or one of
	// its members, or it says which layer sets a field.
	goOnly = regexp.MustCompile(`\bPackage \w|\w\.[A-Z]|\b(BrowseRuns|MaxQueried|SignalTask)|The store does not|CLI.* set (it|them|both)|It is set like`)
)

// withoutSubject turns "T is a task" into "A task". A schema's name can differ from that of its Go type.
func withoutSubject(name, doc string) string {
	for _, verb := range []string{" is ", " are ", " "} {
		if rest, ok := strings.CutPrefix(doc, name+verb); ok {
			return strings.ToUpper(rest[:1]) + rest[1:]
		}
	}
	return doc
}

// prose returns the first comment that exists, without the sentences that are only about Go.
func prose(comments ...*ast.CommentGroup) string {
	text := docLink.ReplaceAllString(lineBreak.ReplaceAllString(strings.TrimSpace(cmp.Or(comments...).Text()), "$1 $2"), "$1")
	return strings.TrimSpace(sentence.ReplaceAllStringFunc(text, func(s string) string {
		if goOnly.MatchString(s) {
			return ""
		}
		return s
	}))
}

// addStruct describes a struct in the names of its JSON, and the enums of its fields.
func (s sources) addStruct(t *testing.T, docs map[string]typeDoc, typ reflect.Type) {
	t.Helper()
	rename := func(text string) string {
		return goName.ReplaceAllStringFunc(text, func(word string) string {
			if f, ok := typ.FieldByName(word); ok && word != typ.Name() && jsonName(f) != "-" {
				return "`" + jsonName(f) + "`"
			}
			return word
		})
	}
	d := typeDoc{Doc: rename(s.of(t, typ).Doc), Fields: map[string]string{}}
	for _, f := range reflect.VisibleFields(typ) {
		if !f.IsExported() || jsonName(f) == "-" {
			continue
		}
		owner := typ.FieldByIndex(f.Index[:len(f.Index)-1]).Type
		if text := s.of(t, owner).Fields[f.Name]; text != "" {
			d.Fields[jsonName(f)] = rename(text)
		}
		if f.Type.Kind() != reflect.String {
			continue
		}
		if named := s.of(t, f.Type); len(named.Values) > 1 {
			docs[f.Type.String()] = named
		}
	}
	if d.Doc != "" || len(d.Fields) > 0 {
		docs[typ.String()] = d
	}
}

func TestSchemaDocsMatchTheSource(t *testing.T) {
	t.Parallel()
	a, err := New(Options{Control: &control.Service{}, Who: func(*http.Request) (access.Person, bool) { return access.Person{}, false }})
	if err != nil {
		t.Fatal(err)
	}
	registry, parsed, docs := a.huma.OpenAPI().Components.Schemas, sources{}, map[string]typeDoc{}
	for name, s := range registry.Map() {
		if typ := registry.TypeFromRef(schemaPrefix + name); typ != nil {
			if s.Enum != nil {
				t.Errorf("an enum has taken the name of %s", typ)
			}
			parsed.addStruct(t, docs, typ)
		}
	}
	want, _ := json.MarshalIndent(docs, "", " ")
	want = append(want, '\n')
	if *update {
		if err := os.WriteFile("schemas.json", want, 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := gocmp.Diff(string(schemaDocs), string(want)); diff != "" {
		t.Errorf("schemas.json is out of date; run this test with -update:\n%s", diff)
	}
}

func TestDocumentAllowsNewMembersOnlyInResponses(t *testing.T) {
	t.Parallel()
	a, err := New(Options{Control: &control.Service{}, Who: func(*http.Request) (access.Person, bool) { return access.Person{}, false }})
	if err != nil {
		t.Fatal(err)
	}
	schemas := a.huma.OpenAPI().Components.Schemas.Map()
	for name, want := range map[string]bool{"TaskResult": false, "ErrorModel": false, "DecisionItem": false, "NewSchedule": true} {
		if closed := schemas[name].AdditionalProperties == false; closed != want {
			t.Errorf("%s refuses unknown members: %t, want %t", name, closed, want)
		}
	}
}
