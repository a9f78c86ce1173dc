package document

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"unicode/utf16"
)

// read returns the values of a file, separated by spaces.
func read(name, text string) (string, error) {
	var values []string
	for v, err := range Values(name, strings.NewReader(text)) {
		if err != nil {
			return "", err
		}
		values = append(values, string(v.JSON))
	}
	return strings.Join(values, " "), nil
}

func inUTF16(order binary.AppendByteOrder, text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

func TestValuesReadsExactly(t *testing.T) {
	t.Parallel()
	const escapes = `{"a":"x\/y \ud834\udd1e 𝄞"}`
	long := strings.Repeat("7", 400)
	for _, c := range []struct{ name, text, want string }{
		{"bom.json", "\ufeff" + escapes, escapes},
		{"utf16le.json", inUTF16(binary.LittleEndian, escapes), escapes},
		{"utf16be.yaml", inUTF16(binary.BigEndian, "a: é\r\n"), `{"a":"é"}`},
		{"json.yaml", escapes, escapes},
		{"yaml.json", "a: b", `{"a":"b"}`},
		{"lines", "{\"a\":1}\r\n\n{\"a\":2}", `{"a":1} {"a":2}`},
		{"list.json", `[{"a":1}, [2]]`, `{"a":1} [2]`},
		{"empty-list.json", `[]`, ``},
		{"trailing-comma.json", "{\"a\": [1,], # note\n b: 'c',}", `{"a":[1],"b":"c"}`},
		{"flow", "{a: b, c: , d:\n}", `{"a":"b","c":null,"d":null}`},
		{"flow-punctuation", "a: [python3, -, order:]", `{"a":["python3","-","order:"]}`},
		{"documents", "---\na: 1\n---\n- a: 2\n---\n", `{"a":1} {"a":2}`},
		{"alias", "- &t {a: &k b, *k : [*k]}\n- *t", `{"a":"b","b":["b"]} {"a":"b","b":["b"]}`},
		{"merge", "<<: [{a: 1, b: 1}, {<<: {c: 2}, b: 2}]\na: 0", `{"a":0,"b":1,"c":2}`},
		{"quoted-merge-key", `'<<': 1`, `{"<<":1}`},
		{"numbers", "a: [" + long + ", 0.10000000000000000001]", `{"a":[` + long + `,0.10000000000000000001]}`},
		{"exponent.json", `{"a": [1E400, 1e-400],}`, `{"a":[1E400,1e-400]}`},
		{"not-numbers", "a: ['1E400', !!str 1E400, 1.2.3, 1e, e5, 0x, _1, .]", `{"a":["1E400","1E400","1.2.3","1e","e5","0x","_1","."]}`},
		{"scalars", "1: [no, True, ~, 2030-01-02, !!str 5]", `{"1":["no",true,null,"2030-01-02","5"]}`},
	} {
		if got, err := read(c.name, c.text); err != nil || got != c.want {
			t.Errorf("%s: got %s, %v; want %s", c.name, got, err, c.want)
		}
	}
}

func TestValuesRefusesWithLineAndCause(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, text, want string }{
		{"separator.json", "{\"a\":\n{\"b\": 2,500}}", ":2: a: invalid JSON"},
		{"nan", "{\"a\":\n[NaN]}", ":2: a[0]: invalid JSON"},
		{"omitted.json", `{"a": }`, ":1: a: invalid JSON"},
		{"python", `{'a': None}`, ":1: invalid JSON"},
		{"comment.json", "{\"a\": 1,\n/* b */ \"c\": 2}", ":2: invalid JSON"},
		{"backslash.json", `{"a": "C:\apps"}`, ":1: a: invalid JSON"},
		{"line-break.json", "{\"a\": \"b\nc\"}", ":1: a: invalid JSON"},
		{"truncated.json", "[{},\n{}", ":2: " + truncatedJSON},
		{"third.jsonl", "{}\n{}\n{\"a\":1,\"a\":2}", ":3: a: invalid JSON: duplicate"},
		{"separator.yaml", "\na: { b: 2,500 }", ":2: a: the key in column 11 has no value"},
		{"comma.yaml", "a: {b: yes, please}", ":1: a: the key in column 13 has no value"},
		{"placeholder", "a:\n- b: {{ name }}", ":2: a[0].b: a key must be text"},
		{"tag", "\na: !secret b", `:2: a: unknown tag "!secret"`},
		{"false-number", "a: !!int '[1]'", `:1: a: "[1]" is not a JSON number`},
		{"octal", "a: 0123", `:1: a: "0123" is not a JSON number`},
		{"exponent", "a: 1E400", `:1: a: "1E400" looks like a number`},
		{"hash", "a: 1234e567", `:1: a: "1234e567" looks like a number`},
		{"long-hex", "a: 0x10000000000000000", `:1: a: "0x10000000000000000" looks like a number`},
		{"long-signed", "a: +" + strings.Repeat("7", 400), `:1: a: "+7777`},
		{"duplicate", "a: 1\na: 2", ":2: a: is defined twice"},
		{"merge-scalar", "<<: 1", ":1: << needs a mapping"},
		{"recursive", "a: &x\n  b: *x", ":2: a.b: alias *x refers to a value that contains it"},
		{"tab", "a:\n\tb: 1", ":2: invalid YAML"},
		{"unclosed", "a: 1\nb: [1\nc: 2", ":2: invalid YAML"},
		{"latin1", "a: 1\nb: caf\xe9", ":2: invalid UTF-8"},
		{"half-utf16", inUTF16(binary.LittleEndian, "a: b") + "\x00\xd8", ":1: invalid UTF-16"},
		{"empty", "# nothing\n", ": the file is empty"},
	} {
		if got, err := read(c.name, c.text); err == nil || !strings.HasPrefix(err.Error(), c.name+c.want) {
			t.Errorf("%s: got %s, %v; want error %s", c.name, got, err, c.want)
		}
	}
}

func TestValuesEnforcesLimits(t *testing.T) {
	t.Parallel()
	var doubling strings.Builder
	doubling.WriteString("k0: &a0 x\n")
	for i := 1; i < 60; i++ {
		fmt.Fprintf(&doubling, "k%d: &a%[1]d [*a%d, *a%[2]d]\n", i, i-1)
	}
	for _, c := range []struct{ name, text, want string }{
		{"nested aliases", doubling.String(), "with aliases expanded"},
		{"large aliases", "a: &a " + strings.Repeat("x", 1<<20) + "\nb: [" + strings.Repeat("*a,", 32) + "]", "with aliases expanded"},
		{"depth", "a: " + strings.Repeat("[", 600) + strings.Repeat("]", 600), "nested deeper than 512"},
		{"many nodes", "a: [" + strings.Repeat("0,", maxSeparators), "separators"},
		{"many values", `{"a": [` + strings.Repeat("0, ", 2_000_000) + "0]}", "2000000 keys and values"},
		{"large YAML", "a: " + strings.Repeat("x", MaxBytes), "limit of 32 MiB"},
		{"large JSON", `{"a": "` + strings.Repeat("x", MaxBytes), "limit of 32 MiB"},
	} {
		if _, err := read("f", c.text); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %s", c.name, err, c.want)
		}
	}
}

func TestValuesStreamsLongListsAndKeepsLines(t *testing.T) {
	t.Parallel()
	const n = 5000
	pad := strings.Repeat("x", 1000)
	for name, text := range map[string]string{
		"yaml": "  - a: 0\n    b: &shared 7\n" + strings.Repeat("  - a: "+pad+"\n    b: *shared\n", n-1),
		"json": "[" + strings.Repeat(`{"a":"`+pad+"\",\n\"b\":7},\n", n-1) + "{\n\"b\":7}]",
	} {
		in, count := strings.NewReader(text), 0
		for v, err := range Values(name, in) {
			count++
			if err != nil {
				t.Fatal(err)
			}
			if count == 1 && in.Len() == 0 {
				t.Errorf("%s: the whole file was read before the first value", name)
			}
			if v.Line("b") != 2*count || !strings.HasSuffix(string(v.JSON), `"b":7}`) {
				t.Fatalf("%s: value %d has b on line %d: %s", name, count, v.Line("b"), v.JSON)
			}
		}
		if count != n {
			t.Errorf("%s: %d values, want %d", name, count, n)
		}
	}
}

func TestValuesReportsAFailedRead(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "a: 1\n", "{}" + strings.Repeat(" ", sniffBytes), "a: 1\n" + strings.Repeat(" ", sniffBytes)} {
		var last error
		for _, err := range Values("f", io.MultiReader(strings.NewReader(text), failedReader{io.ErrClosedPipe})) {
			last = err
		}
		if last == nil || !strings.Contains(last.Error(), io.ErrClosedPipe.Error()) {
			t.Errorf("%.10q: got %v", text, last)
		}
	}
}

func FuzzValues(f *testing.F) {
	for _, seed := range []string{`[{"a":[1]}]`, "a: &x {b: 1}\nc: {<<: *x}", "- 1\n---\n- !!str 2", `{"a":1,}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for v, err := range Values("f", strings.NewReader(text)) {
			if err == nil && (!json.Valid(v.JSON) || v.Line("a[0].b") < 1) {
				t.Fatalf("value %s on line %d", v.JSON, v.Line("a[0].b"))
			}
		}
	})
}
