package httptool

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"fmt"
	"io"
	"mime"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/html/charset"

	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// response is an exchange whose body is decoded and redacted.
type response struct {
	sendonce.Exchange

	payload verdict.Body
	// traceback is that of a Python function's exception. Body does not have it.
	traceback string
}

// decode redacts last, because a secret cannot be found in an encoded body.
func (a *adapter) decode(x sendonce.Exchange) response {
	err := decompress(&x, a.maxAnswer)
	if err == nil {
		err = transcode(&x)
	}
	if x.Oversized {
		x.Body = a.known.Head(x.Body) // the cut may have gone through a secret
		return response{Exchange: x, payload: verdict.Oversized(int(a.maxAnswer))}
	}
	x.Body = a.known.Bytes(x.Body)
	if err != nil {
		return response{Exchange: x, payload: verdict.Unreadable(err)}
	}
	r := response{Exchange: x}
	if a.isAppError(r) {
		r.Body, r.traceback = cutTraceback(x.Body)
	}
	r.payload = verdict.Complete(r.Body)
	return r
}

// decompress undoes Content-Encoding. The limit also applies to the output.
func decompress(x *sendonce.Exchange, limit int64) error {
	if len(x.Body) == 0 {
		return nil // a response to HEAD has the header but no body
	}
	codings := strings.Split(strings.Join(x.Header.Values("Content-Encoding"), ","), ",")
	const maxCodings = 4
	if len(codings) > maxCodings {
		return fmt.Errorf("more than %d content encodings", maxCodings)
	}
	for _, coding := range slices.Backward(codings) {
		var r io.Reader
		var err error
		coding = strings.ToLower(strings.TrimSpace(coding))
		switch coding {
		case "", "identity", "none", "utf-8": // the last two are common server mistakes
			continue
		case "gzip", "x-gzip":
			r, err = gzip.NewReader(bytes.NewReader(x.Body))
		case "deflate":
			r, err = zlib.NewReader(bytes.NewReader(x.Body))
		default:
			return fmt.Errorf("unsupported content encoding %q", coding)
		}
		var plain []byte
		if err == nil {
			plain, err = io.ReadAll(io.LimitReader(r, limit+1))
		}
		if err != nil {
			return fmt.Errorf("decode %s: %w", coding, err)
		}
		x.Body = plain
		if int64(len(plain)) > limit {
			x.Body, x.Oversized = plain[:limit], true
		}
	}
	return nil
}

// transcode converts the body to UTF-8. A byte order mark overrides the charset.
func transcode(x *sendonce.Exchange) error {
	_, params, _ := mime.ParseMediaType(x.Header.Get("Content-Type")) // malformed: no charset
	label := params["charset"]
	switch {
	case bytes.HasPrefix(x.Body, []byte("\xff\xfe")):
		label = "utf-16le"
	case bytes.HasPrefix(x.Body, []byte("\xfe\xff")):
		label = "utf-16be"
	case label == "", utf8.Valid(x.Body) && !bytes.ContainsAny(x.Body, "\x00\x1b"):
		// Servers often label UTF-8 as Latin-1. NUL and ESC occur in UTF-16 and
		// ISO-2022, which can be valid UTF-8 by accident.
		label = "utf-8"
	}
	encoding, name := charset.Lookup(label)
	if encoding == nil || name == "replacement" {
		return fmt.Errorf("unsupported charset %q", label)
	}
	if name != "utf-8" {
		plain, err := encoding.NewDecoder().Bytes(x.Body)
		if err != nil {
			return fmt.Errorf("decode %s: %w", name, err)
		}
		x.Body = plain
	}
	x.Body = bytes.TrimPrefix(x.Body, []byte("\uFEFF"))
	return nil
}
