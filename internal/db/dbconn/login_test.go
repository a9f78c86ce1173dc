package dbconn_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/db/dbconn"
)

func TestAnotherLoginKeepsTheServerAndNothingOfTheFirst(t *testing.T) {
	t.Setenv("PGSSLMODE", "disable")
	want := dbconn.Login{User: "worker", Password: "new", Database: "the shop's"}
	for _, dsn := range []string{
		"postgres://owner:old%40word@a:6432,b:5432/shop?sslmode=disable&application_name=x",
		"postgresql://owner:old@a:6432?application_name=x",
		"postgres://a:6432/?user=owner&password=old@word&dbname=shop&application_name=x",
		"postgres:///shop?host=a&port=6432&user=owner&passfile=/old&application_name=x",
		`host=a port=6432 user = owner password='old \' host=word' application_name=x`,
		`password=old\ word host=a port=6432 application_name='x'`,
	} {
		text := want.DSN(dsn)
		c, err := dbconn.Parse(text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got, _ := dbconn.LoginOf(text); got != want || c.Host != "a" || c.Port != 6432 || c.RuntimeParams["application_name"] != "x" ||
			strings.Contains(text, "old") || strings.Contains(text, "owner") {
			t.Errorf("%s became %s", dsn, text)
		}
	}
}
