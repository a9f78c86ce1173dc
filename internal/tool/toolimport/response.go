package toolimport

import (
	"fmt"
	"slices"
	"strings"
)

// response is a declared response. It is read without the parser, because a flaw in it must not refuse the operation.
type response struct {
	source

	status string // such as 200, 2XX or default
}

func (r response) isSuccess() bool { return strings.HasPrefix(r.status, "2") }

func (r response) isRedirect() bool { return strings.HasPrefix(r.status, "3") && r.status != "304" }

// label returns the status with the document's description.
func (r response) label() string {
	if description := shorten(r.get("description").text(), fieldTextLimit); description != "" {
		return fmt.Sprintf("%s (%s)", r.status, strings.TrimSuffix(description, "."))
	}
	return r.status
}

func (e *entry) readResponses(operation source) {
	declared, err := e.refs.resolve(operation.get("responses"))
	if err != nil {
		e.warn(fmt.Sprintf("The responses are not read: %v.", err))
	}
	for status, value := range declared.members() {
		target, err := e.refs.resolve(value)
		if err != nil {
			e.note("Response %s is not read: %v.", status, err)
		}
		e.responses = append(e.responses, response{target, status})
	}
}

// answers adds the response rules that follow from the operation's declared responses. Where only the user can know
// whether a rule is right, it suggests the rule in a YAML comment.
func (e *entry) answers() {
	rejected := sequence()
	for _, r := range e.responses {
		switch r.status {
		case "202":
			e.offerAccepted(r)
		case "207":
			if !e.readOnly {
				e.offerRule("Response "+r.label()+" leaves the outcome unknown, because any of its parts may have failed.",
					"the caller checks the parts", "status: [207], means: succeeded")
			}
		case "403":
			e.offerRule("Response "+r.label()+" counts as a fault of the credentials, so the call is resent.",
				"it concerns only the request", "status: [403], means: rejected")
		case "409", "412", "416", "423", "428":
			if e.readOnly || e.Preset == "" && e.declaredKey() == "" {
				rejected.Content = append(rejected.Content, literal(r.status))
				e.note("Response %s rejects the call.", r.label())
			} else {
				e.offerRule("Response "+r.label()+" may concern an earlier request with the same key, so it does not end the call.",
					"a text in its body marks a refusal", "status: ["+r.status+"], contains: ["+Placeholder+"], means: rejected")
			}
		case "300", "301", "302", "303", "304", "307", "308":
			if e.readOnly { // a resend would get the same response
				rejected.Content = append(rejected.Content, literal(r.status))
				e.note("Response %s has no result, and rejects the call.", r.label())
			} else if r.status == "302" || r.status == "303" {
				e.offerRule("Response "+r.label()+" leaves the outcome unknown.", "it confirms the effect", "status: ["+r.status+"], means: succeeded")
			}
		}
		if flag := e.successFlag(r); flag != "" {
			consequence := "does not fail the call"
			if !e.readOnly && (flag == "ok" || flag == "success") {
				consequence = "needs manual review"
			}
			e.offerRule(fmt.Sprintf("Response %s has the boolean %q, and false %s.", r.status, flag, consequence),
				"false means that nothing happened", "status: ["+strings.NewReplacer("X", "0", "x", "0").Replace(r.status)+"], pointer: /"+flag+`, in: ["false"], means: rejected`)
		}
	}
	if len(rejected.Content) > 0 {
		add(e.config, "answers", set(set(mapping(), "status", rejected), "means", text("rejected")))
	}
	if slices.ContainsFunc(e.responses, response.isRedirect) && !slices.ContainsFunc(e.responses, response.isSuccess) {
		e.warn("The operation only redirects, and a tool follows no redirect.")
	}
}

func (e *entry) offerRule(fact, condition, rule string) {
	e.warn(fact)
	e.note("If %s, add to config.answers:", condition)
	e.note("- {%s}", rule)
}

func (e *entry) offerAccepted(r response) {
	consequence := "needs manual review"
	if e.readOnly || e.Preset != "" {
		consequence = "does not end the call"
	}
	e.offerRule("Response "+r.label()+" "+consequence+" until you choose a rule.", "acceptance is enough", "status: [202], means: succeeded")
	const rules = "answers: [{pointer: /status, in: [" + Placeholder + "], means: succeeded}, {status: [200], means: in_progress}]"
	for name := range r.get("headers").members() {
		if slices.Contains([]string{"location", "operation-location", "azure-asyncoperation"}, strings.ToLower(name)) {
			e.note("To poll the URL in its %s header instead, adapt this and add it to config:", name)
			e.note("poll: {%s}", rules)
			return
		}
	}
	e.note("To poll instead, adapt this and add it to config. The url needs ${remote_id}:")
	e.note("remote_id: /id")
	e.note("poll: {url: %s, %s}", Placeholder, rules)
}

// successFlag returns the name of a boolean with which a 2xx response may report a failure, or "".
func (e *entry) successFlag(r response) string {
	if !r.isSuccess() {
		return ""
	}
	content := r.get("content")
	for _, schema := range e.responseSchemas(content.get(preferredType(mediaTypes(content))).get("schema")) {
		for name, property := range schema.get("properties").members() {
			isFlag := slices.Contains([]string{"ok", "success", "successful", "succeeded"}, strings.ToLower(name))
			if isFlag && slices.ContainsFunc(e.responseSchemas(property), isBoolean) {
				return name
			}
		}
	}
	return ""
}

func isBoolean(schema source) bool {
	types := schema.get("type")
	return slices.ContainsFunc(append(types.items(), types), func(t source) bool { return t.text() == "boolean" })
}

// responseSchemas returns the readable schemas that may describe the same value as s.
func (e *entry) responseSchemas(s source) []source {
	var list []source
	for queue := []source{s}; len(queue) > 0; queue = queue[1:] {
		next, err := e.refs.resolve(queue[0])
		if err != nil || slices.Contains(list, next) {
			continue
		}
		list = append(list, next)
		queue = slices.Concat(queue, next.get("allOf").items(), next.get("oneOf").items(), next.get("anyOf").items())
	}
	return list
}
