package main

const (
	callGo      = "pkg/internal/sending/call.go"
	deadlineGo  = "pkg/internal/sending/deadline.go"
	requestGo   = "pkg/internal/sending/request.go"
	gateGo      = "pkg/tools/sendonce/gate.go"
	exchangeGo  = "pkg/tools/sendonce/exchange.go"
	convergeGo  = "pkg/tools/converge.go"
	dispatcher  = "./pkg/dispatcher"
	sendingPkg  = "./pkg/internal/sending"
	sendoncePkg = "./pkg/tools/sendonce"
	slotsGo     = "pkg/internal/sending/slots.go"
	tunnelGo    = "pkg/tools/sendonce/proxy.go"
	identityGo  = "pkg/tools/httptool/identity.go"
	doubtingGo  = "pkg/tools/httptool/proxy.go"
	httptoolPkg = "./pkg/tools/httptool"
)

// sending: from the claim to the last byte.
func sending() []mutant {
	return []mutant{
		{
			"send: deadline", "a process that was frozen after its claim calls the adapter",
			[]edit{{file: callGo, in: "func enter(", old: "err := ctx.Err(); err != nil {", new: "err := ctx.Err(); err != nil && ctx == nil {"}, {
				file: callGo, in: "func enter(", old: "ok && d.Left() < need", new: "ok && d.Left() < need && d.Left() > 0",
			}},
			test{sendingPkg, "TestACallAfterItsDeadlineDoesNotEnterTheAdapter"},
		},
		{
			"send: clock that counts suspend", "a machine that was suspended sends before its timers fire",
			[]edit{{file: deadlineGo, in: "func (c deadlineContext) Err() error", old: "c.deadline.Left() <= 0", new: "c.deadline.limit < 0"}},
			test{sendingPkg, "TestAnAdapterThatChecksLastSeesADeadlineThatPassedInASuspend"},
		},
		{
			"send: time for a whole call", "a call is begun that has to be cut off, and is a doubt",
			[]edit{{file: callGo, in: "func enter(", old: "ok && d.Left() < need", new: "ok && need < 0"}},
			test{sendingPkg, "TestACallThatWouldHaveToBeCutOffIsNotBegun"},
		},
		{
			"send: digest", "a request is sent that nobody planned",
			[]edit{{file: requestGo, old: "if digest != op.Digest {", new: "if digest == \"\" {"}},
			test{dispatcher, "TestAnOperationWhoseRequestWasAlteredIsNotSent"},
		},
		{
			"first byte: deadline", "a process that was frozen while it composed its request sends it",
			[]edit{{file: gateGo, in: "func (g *gate) pass() error", old: "err := g.may(); err != nil {", new: "err := g.may(); err != nil && g.begun {"}},
			test{sendoncePkg, "TestAProcessThatWakesUpAfterTheDeadlineSendsNothing"},
		},
		{
			"last byte: deadline", "a request that was cut off by its deadline is completed",
			[]edit{{
				file: gateGo, in: "func (g *gate) Close() error", old: "doubt := g.begun && g.may != nil && (!g.answered || g.may() != nil)",
				new: "doubt := false",
			}, {file: gateGo, in: "func (g *gate) abort()", old: "\tg.reset()\n"}},
			test{sendoncePkg, "TestARequestCutOffByTheDeadlineIsNeverCompleted"},
		},
		{
			"first byte: sealed", "a request leaves after it was declared not sent",
			[]edit{{file: gateGo, in: "func (g *gate) pass() error", old: "if g.sealed != nil {", new: "if g.sealed != nil && g.begun {"}},
			test{sendoncePkg, "TestASealedGateLetsNothingOut"},
		},
		{
			"redirects", "a write is sent to where the remote points",
			[]edit{{
				file: exchangeGo, old: "resp, err := cn.RoundTrip(hreq)",
				new: "resp, err := (&http.Client{Transport: cn}).Do(hreq)",
			}},
			test{sendoncePkg, "TestRedirectsAreAnswersAndAreNotFollowed"},
		},
		{
			"stray answer", "what a remote says unasked is taken for the answer",
			[]edit{{file: exchangeGo, old: "\t} else if err == nil {", new: "\t} else if err == nil && resp == nil {"}},
			test{sendoncePkg, "TestAnAnswerThatCameBeforeTheRequestLeftIsNotItsAnswer"},
		},
		{
			"tunnel: words ahead of it", "what a proxy says unasked is taken for the remote's words",
			[]edit{{file: tunnelGo, in: "func (p *Proxy) shake(", old: "answers.Buffered() > 0:", new: "answers.Buffered() > maxAnswerHeaders:"}},
			test{sendoncePkg, "TestUntilATunnelStandsNothingHasBeenSent"},
		},
		{
			"refused certificate", "a certificate that was refused leaves a doubt",
			[]edit{{file: exchangeGo, old: "switch tls.AlertError(alert.Uint()) {", new: "switch tls.AlertError(0) {"}},
			test{sendoncePkg, "TestARefusedCertificateIsARequestThatWasNotProcessed"},
		},
		{
			"proxy's own answers", "a proxy that passes plain HTTP on decides about an operation",
			[]edit{{file: doubtingGo, in: "func doubting(", old: "if !x.Proxied {", new: "if x.Status > 0 {"}},
			test{httptoolPkg, "TestOverPlainHTTPNobodyKnowsWhetherAnAnswerIsTheProxysOwn"},
		},
		{
			"no token, no request", "a request is sent as nobody, and is refused for good",
			[]edit{{file: identityGo, in: "func (a *adapter) exchangeAs(", old: "who.header(ctx); err != nil {", new: "a.who.header(ctx); err != nil && value != \"\" {"}},
			test{httptoolPkg, "TestWithoutATokenNothingIsSentAndTheReasonIsTold"},
		},
		{
			"claim: rate", "operations wait for their tool's rate in a claim that runs out",
			[]edit{{file: slotsGo, in: "func (s *Slots) keepPace(", old: "n = min(n, p.room(now))", new: "n = max(n, p.room(now)-n)"}},
			test{dispatcher, "TestWhatWaitsForAToolsRateWaitsPreparedAndNoClaimRunsOut"},
		},
		{
			"panic", "an adapter's panic takes every call in flight with it",
			[]edit{{file: callGo, in: "func attempt(", old: "p := recover()", new: "p := any(nil)"}},
			test{sendingPkg, "TestAPanicIsDoubtAndItsValueStaysOutOfTheLedger"},
		},
		{
			"converge: proof of every attempt", "one refused attempt decides about those without an answer",
			[]edit{{file: convergeGo, old: "\t\tif f.CoversAll {\n\t\t\treturn notExecuted(c, f)", new: "\t\tif true {\n\t\t\treturn notExecuted(c, f)"}},
			test{"./pkg/tools", "TestEveryClassHasANextStepForEveryEvidence"},
		},
	}
}
