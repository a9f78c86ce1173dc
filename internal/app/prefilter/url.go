package prefilter

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
)

// server is a parsed Redis URL. Redigo's URL parser is not used, because it supports neither Unix sockets nor query
// parameters, and reads a lone user name as a password.
type server struct {
	network, address           string
	user, password, clientName string
	db                         int
	tls, skipVerify            bool
	// authEmptyPassword logs in as a user that has no password.
	authEmptyPassword bool
}

// parseURL returns errors that quote no part of the URL, because any part may be of the password.
func parseURL(text string) (server, error) {
	u, err := url.Parse(text)
	if err != nil || !slices.Contains([]string{"redis", "rediss", "unix"}, u.Scheme) || u.Scheme == "unix" && u.Path == "" {
		return server{}, errors.New("must be a URL of redis, rediss or unix")
	}
	s := server{network: "unix", address: u.Path, user: u.User.Username(), tls: u.Scheme == "rediss"}
	s.password, _ = u.User.Password()
	db := ""
	if u.Scheme != "unix" {
		s.network, s.address = "tcp", net.JoinHostPort(cmp.Or(u.Hostname(), "localhost"), cmp.Or(u.Port(), "6379"))
		db = strings.Trim(u.Path, "/")
	}
	switches := map[string]*bool{"skip_verify": &s.skipVerify, "auth_empty_password": &s.authEmptyPassword}
	for name, values := range u.Query() {
		value := values[len(values)-1]
		switch {
		case name == "db":
			db = cmp.Or(value, db)
		case name == "client_name":
			s.clientName = value
		case switches[name] != nil:
			*switches[name], err = strconv.ParseBool(cmp.Or(value, "false"))
			if err != nil {
				return server{}, errors.New(name + " must be true or false")
			}
		default:
			return server{}, errors.New("has an unknown option; use db, client_name, skip_verify or auth_empty_password")
		}
	}
	s.db, err = strconv.Atoi(cmp.Or(db, "0"))
	if err != nil || s.db < 0 {
		return server{}, errors.New("the database must be a number, 0 or more")
	}
	return s, nil
}

// dial connects and logs in. timeout limits each round trip on the connection.
func (s server) dial(ctx context.Context, timeout time.Duration) (redis.Conn, error) {
	conn, err := redis.DialContext(ctx, s.network, s.address,
		redis.DialConnectTimeout(timeout), redis.DialReadTimeout(timeout), redis.DialWriteTimeout(timeout),
		redis.DialUseTLS(s.tls), redis.DialTLSSkipVerify(s.skipVerify), redis.DialTLSHandshakeTimeout(timeout),
		redis.DialUsername(s.user), redis.DialPassword(s.password))
	if err != nil {
		return nil, err
	}
	if s.authEmptyPassword && s.user != "" && s.password == "" {
		_, err = redis.DoContext(conn, ctx, "AUTH", s.user, "")
	}
	if err == nil && s.db != 0 {
		_, err = redis.DoContext(conn, ctx, "SELECT", s.db)
	}
	if err == nil && s.clientName != "" {
		_, err = redis.DoContext(conn, ctx, "CLIENT", "SETNAME", s.clientName)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return &connection{ConnWithContext: conn.(redis.ConnWithContext)}, nil
}
