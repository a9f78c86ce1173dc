package httptool

import (
	"bytes"
	"cmp"
	"net/http"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// asyncHeader recognises a call that names a status monitor. Azure does so with
// 200 and 201 as well as 202.
func asyncHeader(x response) verdict.Rule {
	monitor := cmp.Or(x.Header.Get("Azure-Asyncoperation"), x.Header.Get("Operation-Location"))
	return builtin("the status monitor header", showsEffect(x.Status) && monitor != "", func(*fieldReader) tools.Kind {
		// If the body is unreadable, the monitor still has the outcome.
		if azureState(&fieldReader{body: x.payload}) == tools.Succeeded {
			return ""
		}
		return tools.InProgress
	})
}

// provisioningState reads the state of an Azure resource.
func provisioningState(x response) verdict.Rule {
	return builtin("provisioningState", mentions(x, "provisioningState"), func(f *fieldReader) tools.Kind {
		if kind := azureState(f); kind != tools.Succeeded {
			return kind
		}
		return ""
	})
}

// azureState classifies the provisioning state of an Azure resource, or returns "" if the body has none. Azure defines
// only the terminal states, so any other state name means in progress.
func azureState(f *fieldReader) tools.Kind {
	switch cmp.Or(f.state("/properties/provisioningState"), f.state("/provisioningState")) {
	case "":
		return ""
	case "succeeded", "completed":
		return tools.Succeeded
	case "failed", "canceled", "cancelled", "?":
		return tools.Unknown // the resource still exists
	}
	return tools.InProgress
}

var operationName = regexp.MustCompile(`(^|/)operations/`)

// googleOperation reads a google.longrunning.Operation, or an operation of Compute Engine or Cloud SQL. Protobuf JSON omits
// "done" while it is false, so an unfinished operation is also recognised by its "name" field.
func googleOperation(x response) verdict.Rule {
	return builtin("the long-running operation", showsEffect(x.Status), func(f *fieldReader) tools.Kind {
		switch done := f.text("/done"); {
		case strings.HasSuffix(f.text("/kind"), "#operation"):
			if status := f.text("/status"); status == "PENDING" || status == "RUNNING" {
				return tools.InProgress
			} else if status != "DONE" {
				return tools.Unknown
			}
		case done == "" && !operationName.MatchString(f.text("/name")):
			return ""
		case done != "true":
			return tools.InProgress
		}
		if f.has("/error") {
			// The operation had started (AIP-151), and no error code promises a rollback.
			return tools.Unknown
		}
		return tools.Succeeded
	})
}

// stripeError classifies the errors whose status alone would be a rejection.
func stripeError(x response) verdict.Rule {
	refusal := x.Status == http.StatusBadRequest || x.Status == http.StatusPaymentRequired || x.Status == http.StatusNotFound
	return builtin("the Stripe error", refusal, func(f *fieldReader) tools.Kind {
		errorType, code := f.text("/error/type"), f.text("/error/code")
		replayed := strings.EqualFold(x.Header.Get("Idempotent-Replayed"), "true")
		switch {
		case errorType == "idempotency_error":
			return tools.KeyConflict
		case code == "rate_limit" && !replayed: // every resend would get a stored error again
			return tools.NotExecuted
		case code == "terminal_reader_timeout", // the reader may have received the command
			x.Header.Get("Stripe-Should-Retry") == "true",
			errorType != "" && errorType != "invalid_request_error" && errorType != "card_error":
			return tools.Unknown
		}
		return ""
	})
}

// isStripeDelete reports whether Stripe ignores the call's idempotency key.
func isStripeDelete(cfg *Config) bool {
	return cfg.Preset == "stripe" && strings.EqualFold(cfg.Method, http.MethodDelete)
}

// stripeMissing classifies the response to a DELETE as rejected if the object does not exist. It does so on a resend too,
// because further resends could not show whether an earlier attempt deleted the object. The rejection covers only its own
// attempt, so after a resend a query or an operator decides the operation's outcome.
func stripeMissing(x response) verdict.Rule {
	return builtin("the Stripe error", x.Status == http.StatusNotFound, func(f *fieldReader) tools.Kind {
		if f.text("/error/code") == "resource_missing" {
			return tools.Rejected
		}
		return ""
	})
}

// stripeCanceled recognises a canceled object, such as a refund that was never paid.
func stripeCanceled(x response) verdict.Rule {
	return builtin("the object's status", mentions(x, "canceled"), func(f *fieldReader) tools.Kind {
		if f.text("/status") == "canceled" {
			return tools.Unknown
		}
		return ""
	})
}

// stripeFailure recognises a failed charge, refund or payout, and a declined
// PaymentIntent. Other statuses can be what the call was meant to produce, such as an
// unconfirmed PaymentIntent.
func stripeFailure(x response) verdict.Rule {
	return builtin("the object's status", mentions(x, "failed", "requires_payment_method"), func(f *fieldReader) tools.Kind {
		if status := f.text("/status"); status == "failed" || status == "requires_payment_method" && f.has("/last_payment_error") {
			return tools.Unknown
		}
		return ""
	})
}

// awsServerFault matches the codes of errors that can follow the effect.
var awsServerFault = regexp.MustCompile(
	`Internal|^Server|Server(Exception|Error)|^Service(Unavailable|Failure|Exception)|^Unexpected|Time(out|dOut)|Partial`)

// awsClientFault matches the refusals of ElastiCache and CloudFront that only resemble
// server faults.
var awsClientFault = regexp.MustCompile(`^(ServerlessCache|InvalidOrigin)`)

// awsError classifies by error code, because the status varies between services.
func awsError(x response) verdict.Rule {
	return builtin("the AWS error code", x.Status >= http.StatusBadRequest, func(f *fieldReader) tools.Kind {
		code := awsCode(x, f)
		switch code {
		case "BandwidthLimitExceeded", "EC2ThrottledException", "LimitExceededException", "PriorRequestNotComplete",
			"ProvisionedThroughputExceededException", "RequestLimitExceeded", "RequestThrottled", "RequestThrottledException",
			"SlowDown", "ThrottledException", "Throttling", "ThrottlingException", "TooManyRequestsException",
			"ExpiredToken", "ExpiredTokenException", "InvalidToken", "RequestExpired", "TokenRefreshRequired":
			return tools.NotExecuted
		case "AccessDeniedException", "IncompleteSignature", "IncompleteSignatureException", "InvalidSignatureException",
			"MissingAuthenticationTokenException", "UnrecognizedClientException":
			// The credentials are at fault. Services with a JSON protocol say so with 400 instead of 403.
			return tools.NotExecuted
		case "TransactionInProgressException":
			// The SDKs retry it like throttling, but a request with this token is running.
			return tools.InProgress
		case "IdempotentParameterMismatch", "IdempotentParameterMismatchException",
			"IdempotencyParameterMismatch", "IdempotencyParameterMismatchException", "IdempotencyConflictException":
			return tools.KeyConflict
		}
		if awsServerFault.MatchString(code) && !awsClientFault.MatchString(code) {
			return tools.Unknown
		}
		return ""
	})
}

// awsDenies reports whether the caller lacks a permission for this request. Other requests, such as those for another
// table, may be allowed.
func awsDenies(x response) bool {
	return x.Status >= http.StatusBadRequest && awsCode(x, &fieldReader{body: x.payload}) == "AccessDeniedException"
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

var (
	s3Error    = regexp.MustCompile(`(?s)^\s*(<\?xml[^>]*>\s*)?(<DeleteResult[\s>].*)?<Error[\s>]`)
	xmlFailure = regexp.MustCompile(`<(Failed\w*|Unprocessed\w*|unsuccessful\w*|errorSet)>\s*<\w`)
)

// awsXMLFailure recognises errors that AWS sends as XML with status 200: those of
// S3's copy, multipart and batch delete calls, and the failed entries of a batch.
func awsXMLFailure(x response) verdict.Rule {
	failed := showsEffect(x.Status) && (s3Error.Match(x.Body) || bytes.HasPrefix(bytes.TrimSpace(x.Body), []byte("<")) && xmlFailure.Match(x.Body))
	return builtin("the error in the response", failed, func(*fieldReader) tools.Kind { return tools.Unknown })
}

// jsonFailure matches the field in which an AWS response reports the failed entries of a batch. The field's name differs
// between services. The field must be a list, a map or a count, so that a timestamp such as failedAt does not match.
var jsonFailure = regexp.MustCompile(
	`"(?i:(failed\w*|failures|unprocessed\w*|unsuccessful\w*|\w*errors|errorEntries|rejectedLogEventsInfo)"\s*:\s*[\[{]|failed\w*count")`)

// awsJSONFailure recognises the failed entries of a batch, and an error in a Lambda
// function. Both come with status 200.
func awsJSONFailure(x response) verdict.Rule {
	raised := x.Header.Get("X-Amz-Function-Error") != ""
	return builtin("the error in the response", showsEffect(x.Status) && (raised || jsonFailure.Match(x.Body)), func(f *fieldReader) tools.Kind {
		if raised {
			return tools.Unknown
		}
		for name, value := range f.members() {
			if jsonFailure.MatchString(`"`+name+`":`+string(value[:1])) && f.has("/"+name) {
				return tools.Unknown
			}
		}
		return ""
	})
}
