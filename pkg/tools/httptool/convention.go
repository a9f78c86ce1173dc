package httptool

import (
	"cmp"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// convention is a built-in rule that the configuration syntax cannot express.
// Configured rules take precedence.
type convention func(response) verdict.Rule

func (s *spec) addConventions(preset string) {
	p, _ := findPreset(preset)
	s.call.conventions = slices.Concat(p.errorCodes, p.progress, []convention{asyncHeader})
	if s.query != nil {
		s.query.conventions = p.progress
	}
	if s.poll == nil {
		return
	}
	s.call.conventions = append(s.call.conventions, doneFlag)
	s.poll.conventions = p.progress
	if !s.poll.readsBodies() {
		s.poll.conventions = slices.Concat(p.progress, []convention{doneFlag, monitorStatus})
	}
}

// fieldReader reads several fields and keeps the first error. A body that is not
// JSON has no fields.
type fieldReader struct {
	body verdict.Body
	err  error
}

func (f *fieldReader) note(err error) {
	if f.err == nil && !errors.Is(err, verdict.ErrNotJSON) {
		f.err = err
	}
}

func (f *fieldReader) text(pointer string) string {
	text, err := f.body.Text(pointer)
	f.note(err)
	return text
}

func (f *fieldReader) has(pointer string) bool {
	value, err := f.body.Lookup(pointer)
	f.note(err)
	return !verdict.Empty(value)
}

func builtin(name string, applies bool, classify func(*fieldReader) tools.Kind) verdict.Rule {
	return verdict.Rule{Name: name, Eval: func(b verdict.Body) (tools.Kind, error) {
		if !applies {
			return "", nil
		}
		f := fieldReader{body: b}
		kind := classify(&f)
		return kind, f.err
	}}
}

// asyncHeader recognises a call that names a status monitor. Azure does so with
// 200 and 201 as well as 202.
func asyncHeader(x response) verdict.Rule {
	monitor := cmp.Or(x.Header.Get("Azure-Asyncoperation"), x.Header.Get("Operation-Location"))
	return builtin("the status monitor header", shows(x.Status) && monitor != "", func(f *fieldReader) tools.Kind {
		// If the body is unreadable, the monitor still has the outcome.
		if state, _ := f.body.Text("/properties/provisioningState"); strings.EqualFold(state, "succeeded") {
			return ""
		}
		return tools.InProgress
	})
}

// doneFlag reads the "done" field of a tool that is polled.
func doneFlag(x response) verdict.Rule {
	return builtin("the done field", shows(x.Status), func(f *fieldReader) tools.Kind {
		switch done := f.text("/done"); {
		case done == "false":
			return tools.InProgress
		case done == "true" && f.has("/error"):
			return tools.Unknown
		}
		return ""
	})
}

// monitorStatus keeps a poll without rules from taking every 200 for success.
func monitorStatus(x response) verdict.Rule {
	return builtin("the status field", shows(x.Status), func(f *fieldReader) tools.Kind {
		switch strings.ToLower(strings.ReplaceAll(f.text("/status"), "_", "")) {
		case "", "succeeded", "success", "successful", "completed", "complete", "done", "finished", "ok":
			return ""
		case "accepted", "notstarted", "queued", "pending", "running", "inprogress", "processing", "creating", "updating", "deleting":
			return tools.InProgress
		}
		return tools.Unknown
	})
}

var operationName = regexp.MustCompile(`(^|/)operations/`)

// googleOperation reads a google.longrunning.Operation. It also goes by the name,
// because protobuf JSON omits "done" while it is false.
func googleOperation(x response) verdict.Rule {
	return builtin("the long-running operation", shows(x.Status), func(f *fieldReader) tools.Kind {
		switch done := f.text("/done"); {
		case done == "" && !operationName.MatchString(f.text("/name")):
			return ""
		case done != "true":
			return tools.InProgress
		case !f.has("/error"):
			return tools.Succeeded
		}
		switch f.text("/error/code") {
		// INVALID_ARGUMENT, NOT_FOUND, PERMISSION_DENIED, FAILED_PRECONDITION,
		// OUT_OF_RANGE, UNIMPLEMENTED, UNAUTHENTICATED.
		case "3", "5", "7", "9", "11", "12", "16":
			return tools.Rejected
		}
		return tools.Unknown // a timeout or an internal error can follow the effect
	})
}

// awsError classifies by error code, because the status varies between services.
func awsError(x response) verdict.Rule {
	return builtin("the AWS error code", x.Status >= http.StatusBadRequest, func(f *fieldReader) tools.Kind {
		switch awsCode(x, f) {
		case "BandwidthLimitExceeded", "EC2ThrottledException", "LimitExceededException", "PriorRequestNotComplete",
			"ProvisionedThroughputExceededException", "RequestLimitExceeded", "RequestThrottled", "RequestThrottledException",
			"SlowDown", "ThrottledException", "Throttling", "ThrottlingException", "TooManyRequestsException",
			"TransactionInProgressException",
			"ExpiredToken", "ExpiredTokenException", "InvalidToken", "RequestExpired", "TokenRefreshRequired":
			return tools.NotExecuted
		case "RequestTimeout", "RequestTimeoutException":
			return tools.Unknown
		case "IdempotentParameterMismatch", "IdempotentParameterMismatchException":
			return tools.KeyConflict
		}
		return ""
	})
}

var xmlCode = regexp.MustCompile(`<Code>\s*([\w.]+)\s*</Code>`)

// awsCode extracts the code from the header, JSON or XML. Its full form is
// namespace#Code:detail.
func awsCode(x response, f *fieldReader) string {
	code := x.Header.Get("X-Amzn-Errortype")
	if code == "" {
		code = cmp.Or(f.text("/__type"), f.text("/code"), f.text("/Code"), f.text("/Error/Code"))
	}
	if match := xmlCode.FindSubmatch(x.Body); code == "" && match != nil {
		code = string(match[1])
	}
	code, _, _ = strings.Cut(code, ":")
	return code[strings.LastIndex(code, "#")+1:]
}
