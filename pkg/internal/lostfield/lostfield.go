// Package lostfield warns of unexported fields, whose values JSON silently drops.
//
// It only warns, because such a field may be a cache. It ignores fields that are tagged `json:"-"`, types
// that encode themselves, and the types of other modules, which the user cannot change.
package lostfield

import (
	"encoding"
	"encoding/json/v2"
	"log/slog"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
)

// Warner logs each lost field once. Its zero value is ready, and it is safe for concurrent use.
type Warner struct {
	risky  sync.Map // from a reflect.Type to the result of mayLose
	warned sync.Map // the set of the fields that were logged
}

type field struct {
	owner reflect.Type
	name  string
}

// maxDepth ends the walk of a struct that embeds a pointer to itself.
const maxDepth = 32

// Check logs the name of each non-zero field in v that JSON drops. It never logs a value.
func (w *Warner) Check(log *slog.Logger, v reflect.Value) { w.walk(log, v, 0) }

func (w *Warner) walk(log *slog.Logger, v reflect.Value, depth int) {
	if !v.IsValid() || depth > maxDepth || !w.isRisky(v.Type()) {
		return
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		w.walk(log, v.Elem(), depth+1)
	case reflect.Slice, reflect.Array, reflect.Map:
		for _, item := range v.Seq2() {
			w.walk(log, item, depth+1)
		}
	case reflect.Struct:
		for f, value := range v.Fields() {
			if isEncoded(f) {
				w.walk(log, value, depth+1)
			} else if isLost(f) && !value.IsZero() {
				w.warn(log, field{v.Type(), f.Name})
			}
		}
	}
}

func (w *Warner) warn(log *slog.Logger, f field) {
	if _, warned := w.warned.LoadOrStore(f, true); !warned {
		log.Warn("an unexported field is not stored, and reads as zero", "type", f.owner.String(), "field", f.name,
			"advice", "export it, or give it the json tag -")
	}
}

func (w *Warner) isRisky(t reflect.Type) bool {
	risky, known := w.risky.Load(t)
	if !known {
		risky = mayLose(t, map[reflect.Type]bool{})
		w.risky.Store(t, risky)
	}
	return risky == true
}

// mayLose reports whether any value of t can have a lost field. Most types cannot, and their values are not walked.
func mayLose(t reflect.Type, seen map[reflect.Type]bool) bool {
	encoders := []reflect.Type{
		reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.MarshalerTo](), reflect.TypeFor[encoding.TextMarshaler](),
	}
	if seen[t] || slices.ContainsFunc(encoders, reflect.PointerTo(t).Implements) {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return mayLose(t.Elem(), seen)
	case reflect.Struct:
		return slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool {
			return isLost(f) || isEncoded(f) && mayLose(f.Type, seen)
		})
	}
	return t.Kind() == reflect.Interface
}

// isEncoded is also true for an embedded struct of an unexported type, whose fields JSON promotes.
func isEncoded(f reflect.StructField) bool {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return f.Tag.Get("json") != "-" && (f.IsExported() || f.Anonymous && t.Kind() == reflect.Struct)
}

// isLost leaves out locks and atomics, because reading them would race with their users.
func isLost(f reflect.StructField) bool {
	return !isEncoded(f) && f.Tag.Get("json") != "-" && !isBelow(f.Type.PkgPath(), "sync") && isOwnPackage(f.PkgPath)
}

var buildInfo = sync.OnceValues(debug.ReadBuildInfo)

// isOwnPackage reports whether a package belongs to the program's main module.
func isOwnPackage(path string) bool {
	if path == "main" || strings.HasSuffix(path, "_test") {
		return true
	}
	// Leasehold is the main module of the stock programs.
	const leasehold = "github.com/leasehold/leasehold"
	info, ok := buildInfo()
	return ok && isBelow(path, info.Main.Path) && !isBelow(path, leasehold+"/pkg") && !isBelow(path, leasehold+"/internal")
}

func isBelow(path, root string) bool { return path == root || strings.HasPrefix(path, root+"/") }
