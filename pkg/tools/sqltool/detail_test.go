package sqltool_test

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
)

func TestOwnDetailHasSQLStateWithoutMessage(t *testing.T) {
	t.Parallel()
	made := newDatabase(t).tool(t, `SELECT to_jsonb((@request::jsonb ->> 'name')::int)`, nil)
	o := made.Call(t.Context(), request(`{"name":"Ann"}`))
	if !strings.Contains(o.Detail, "Ann") || o.OwnDetail != "rolled back: SQLSTATE 22P02" {
		t.Errorf("detail %q, own detail %q", o.Detail, o.OwnDetail)
	}
}

func TestOwnDetailSaysThatTheServerOffersNoTLS(t *testing.T) {
	t.Parallel()
	server, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	go refuseTLS(server)

	made := toolAt(t, "postgres://shop@"+server.Addr().String()+"/shop?sslmode=require", `SELECT @request::jsonb`, nil)
	o := made.Call(t.Context(), request(one))
	mustBe(t, o, tools.NotSent)
	if !strings.Contains(o.OwnDetail, "does not offer TLS") {
		t.Errorf("detail %q, own detail %q", o.Detail, o.OwnDetail)
	}
}

// refuseTLS answers each SSLRequest as PostgreSQL does with ssl=off.
func refuseTLS(server net.Listener) {
	for {
		conn, err := server.Accept()
		if err != nil {
			return
		}
		_, _ = io.CopyN(io.Discard, conn, 8)
		_, _ = io.WriteString(conn, "N")
		_ = conn.Close()
	}
}
