package httptool_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

func requestOf(tenant string) tools.Request {
	req := request(`{}`)
	req.OperationID = protocol.OperationID(tenant + "/" + run + "/charge/1")
	return req
}

// folderWith returns a new folder that has files with these paths and contents.
func folderWith(t *testing.T, files map[string]string) string {
	t.Helper()
	folder := t.TempDir()
	for name, content := range files {
		path := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return folder
}

func TestEachTenantSendsItsOwnSecret(t *testing.T) {
	t.Parallel()
	folder := folderWith(t, map[string]string{"keys/acme": "key-of-acme\n", "keys/bolt": "key-of-bolt", "shared": "key-of-all"})
	r := serve(t, says(200, `["key-of-acme","key-of-bolt","key-of-all"]`))
	made := tool(t, yamlf(`{url: "%[1]s/${tenant}", secret_path_file: "%[2]s/keys/${tenant}", body: '{"for":${tenant}}',
		headers: [{name: X-Key, value_file: "%[2]s/keys/${tenant}"}], auth: {bearer: {token_file: "%[2]s/shared"}},
		query: {url: "%[1]s/${tenant}/${key}"}, capabilities: {class: operation_query}}`, r.URL, folder))
	for i, tenant := range []string{"acme", "bolt"} {
		key := "key-of-" + tenant
		called := call(t, made, requestOf(tenant))
		asked := ask(t, made, requestOf(tenant))
		sent := r.seen()[2*i]
		if sent.Target != "/"+tenant+"/"+key || sent.Body != `{"for":"`+tenant+`"}` || !called.PauseByTenant {
			t.Errorf("%s sent %+v; PauseByTenant is %t", tenant, sent, called.PauseByTenant)
		}
		// The other tenant's key is ordinary text in this tenant's response.
		want := strings.Replace(`["key-of-acme","key-of-bolt","***"]`, key, "***", 1)
		for j, o := range []tools.Outcome{called, asked} {
			if got := r.seen()[2*i+j].Header.Get("X-Key"); got != key || string(o.Result) != want || strings.Contains(string(o.Answer), key) {
				t.Errorf("%s sent the key %q, and stores %s and %s", tenant, got, o.Result, o.Answer)
			}
		}
	}
}

func TestTenantWithoutAUsableSecretSendsNothing(t *testing.T) {
	t.Parallel()
	folder := folderWith(t, map[string]string{
		"key": "above", "all/key": "beside", "all/..data/key": "hidden", "all/acme/key": "good", "all/torn/key": "a\nb", "all/empty/key": "",
	})
	r := serve(t, says(200, `{}`))
	made := tool(t, yamlf(`{url: %[1]q, headers: [{name: X-Key, value_file: "%[2]s/all/${tenant}/key"}],
		query: {url: "%[1]s/${key}"}, capabilities: {class: operation_query}}`, r.URL, folder))
	for _, tenant := range []string{"new", ".", "..", "..data", "ACME", "acme.", "torn", "empty"} {
		if o := call(t, made, requestOf(tenant)); o.Kind != tools.NotSent || !o.PauseByTenant || !strings.Contains(o.OwnDetail, tenant) {
			t.Errorf("tenant %q: %s (%s); PauseByTenant is %t", tenant, o.Kind, o.OwnDetail, o.PauseByTenant)
		}
		mustBe(t, ask(t, made, requestOf(tenant)), tools.Unknown)
	}
	mustBe(t, call(t, made, requestOf("acme")), tools.Succeeded)
	if sent := r.seen(); len(sent) != 1 {
		t.Errorf("sent %+v", sent)
	}
}

func TestTenantCannotLeaveItsPathSegment(t *testing.T) {
	t.Parallel()
	r := serve(t, says(200, `{}`))
	made := tool(t, yamlf(`url: "%s/accounts/${tenant}/notes"`, r.URL))
	mustBe(t, call(t, made, requestOf(".")), tools.Rejected)
	mustBe(t, call(t, made, requestOf("..")), tools.Rejected)
}

func TestUnsafeUseOfTenantIsRefused(t *testing.T) {
	t.Parallel()
	const (
		url    = `url: "http://127.0.0.1/a", `
		list   = `, list: {url: "http://127.0.0.1/all"}`
		listed = "list: cannot be combined with ${tenant}"
		whole  = "headers[0]: value_file: ${tenant} must be the whole name"
	)
	folder := t.TempDir()
	header := func(path string) string {
		return url + fmt.Sprintf(`headers: [{name: K, value_file: %q}]`, folder+path)
	}
	for _, c := range []struct{ section, want string }{
		{`url: "http://${tenant}.localhost/a"`, "url: has a placeholder in its host"},
		{`url: "http://127.0.0.1${tenant}/a"`, "url: has a placeholder in its host"},
		{`url: "http://127.0.0.1/${tenant}-${request/box}"`, "url: has ${tenant} and another placeholder"},
		{`url: "http://127.0.0.1/${tenant}"` + list, listed},
		{url + `marks: [{header: M, value: "${tenant}"}]` + list, listed},
		{url + `query: {url: "http://127.0.0.1/${tenant}"}` + list, listed},
		{header("/${tenant}") + list, listed},
		{header("/key-${tenant}"), whole},
		{header("/${tenant}.key"), whole},
		{header("/${tenant}/${tenant}"), whole},
		{header("/missing/${tenant}"), "headers[0] (K): list secrets"},
		{url + `auth: {bearer: {token_file: "` + folder + `/${tenant}"}}`, "works only in value_file"},
	} {
		_, _, err := httptool.Factory().New("t", decode(t, "{"+c.section+"}"), tools.Deps{})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.section, err, c.want)
		}
	}
}

func TestEscapedTenantPlaceholderIsSentAsText(t *testing.T) {
	t.Parallel()
	r := serve(t, says(http.StatusTooManyRequests, `{}`))
	made := tool(t, yamlf(`{url: %q, headers: [{name: K, value: "$${tenant}"}]}`, r.URL))
	o := call(t, made, requestOf("acme"))
	mustBe(t, o, tools.NotExecuted)
	if got := strings.Join(r.seen()[0].Header["K"], " "); got != "${tenant}" || o.PauseByTenant {
		t.Errorf("sent %q; PauseByTenant is %t", got, o.PauseByTenant)
	}
}

func TestFileNamedLikeThePlaceholderIsNoSharedSecret(t *testing.T) {
	t.Parallel()
	folder := folderWith(t, map[string]string{"${tenant}": "shared"})
	r := serve(t, says(http.StatusOK, `{}`))
	made := tool(t, yamlf(`{url: %q, headers: [{name: K, value_file: "%s/${tenant}"}]}`, r.URL, folder))
	mustBe(t, call(t, made, requestOf("acme")), tools.NotSent)
}
