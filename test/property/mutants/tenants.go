package main

// tenants lists the guards that keep a tenant from another's credential, path and pause.
func tenants() []mutant {
	const (
		files   = "internal/tool/secret/tenant.go"
		adapter = "pkg/tools/httptool/"
	)
	unsent := test{"./pkg/tools/httptool", "TestTenantWithoutAUsableSecretSendsNothing"}
	refused := test{"./pkg/tools/httptool", "TestUnsafeUseOfTenantIsRefused"}
	return []mutant{
		{
			"tenant: exact name", "a tenant's name leads out of the folder of secrets",
			[]edit{{file: files, old: "!slices.Contains(names, tenant)", new: "len(names) == 0"}},
			unsent,
		},
		{
			"tenant: hidden file", "a hidden file counts as a tenant's secret",
			[]edit{{file: files, old: "name[0] == '.'", new: "false"}},
			unsent,
		},
		{
			"tenant: broken secret", "a secret with a line break rejects its tenant's calls",
			[]edit{{file: adapter + "secret.go", in: "func (c *credential) read(", old: "!httpclient.Sendable(value)", new: "false"}},
			unsent,
		},
		{
			"tenant: whole file name", "a tenant's name completes the name of another's file",
			[]edit{{file: files, old: "!whole ||", new: "!whole && false ||"}},
			refused,
		},
		{
			"tenant: path segment", "a request completes another tenant's name in a URL",
			[]edit{{file: adapter + "check.go", old: "t.sharesTenantSegment()", new: "false"}},
			refused,
		},
		{
			"tenant: list", "an audit lists one account of many",
			[]edit{{file: adapter + "compile.go", old: "s.perTenant && s.list != nil", new: "false"}},
			refused,
		},
		{
			"tenant: redaction", "one tenant's secret alters the response of another",
			[]edit{{file: adapter + "tenant.go", old: "a.known.Child()", new: "a.known"}},
			test{"./pkg/tools/httptool", "TestEachTenantSendsItsOwnSecret"},
		},
		{
			"tenant: pause", "a tenant without a credential pauses the tool for all",
			[]edit{{file: "pkg/internal/sending/call.go", old: "tool.PauseByTenant || "}},
			test{"./test/python", "TestToolAndLookupUseTheAccountOfTheirTenant"},
		},
	}
}
