package config

import (
	"regexp"
	"strings"
)

// The variables of a CLI that uses the API. Other commands in the same shell ignore them.
const (
	ServerVariable = EnvPrefix + "SERVER"
	TokenVariable  = EnvPrefix + "TOKEN"
)

// The variables of `leasehold serve`. Other commands in the same shell ignore them.
const (
	SecretVariable     = EnvPrefix + "SECRET"
	SecretFileVariable = EnvPrefix + "SECRET_FILE"
	AppVariable        = EnvPrefix + "APP"
	ToolsOnlyVariable  = EnvPrefix + "TOOLS_ONLY_ENV"
)

const (
	configVariable = EnvPrefix + "CONFIG"
	testPrefix     = EnvPrefix + "TEST_"
)

// serviceLink matches the variables that Kubernetes adds to every pod for each Service in its
// namespace. A Service named leasehold-worker adds LEASEHOLD_WORKER_PORT and others, unless
// enableServiceLinks is false. Rejecting them as unknown would stop every pod.
var serviceLink = regexp.MustCompile(
	`_(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT(_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$`)

// environment returns the LEASEHOLD_ variables in environ. An empty variable counts as unset, as is
// usual in Compose files and Helm charts.
func environment(environ []string) map[string]string {
	out := map[string]string{}
	for _, kv := range environ {
		name, value, _ := strings.Cut(kv, "=")
		if strings.HasPrefix(name, EnvPrefix) && value != "" {
			out[name] = value
		}
	}
	return out
}

// readEnv returns the values of the known variables and refuses the others.
func readEnv(vars map[string]string, o Options, known map[string]leaf, named []string, p *problems) map[string]any {
	byName := make(map[string]leaf, len(known))
	for _, l := range known {
		byName[l.env()] = l
	}
	allowed := map[string]bool{
		configVariable: true, ServerVariable: true, TokenVariable: true,
		SecretVariable: true, SecretFileVariable: true, AppVariable: true, ToolsOnlyVariable: true, LocalToolsVariable: true,
	}
	for _, name := range append(named, o.AllowEnv...) {
		allowed[name] = true
	}
	values := map[string]any{}
	for _, name := range sortedKeys(vars) {
		l, ok := byName[name]
		switch {
		case ok:
			v, err := l.parseText(vars[name])
			if err != nil {
				p.add(l.key, name, err.Error())
				continue
			}
			values[l.key] = v
		case allowed[name], strings.HasPrefix(name, testPrefix), serviceLink.MatchString(name):
		default:
			p.add("", name, "unknown environment variable"+didYouMean(name, sortedKeys(byName)))
		}
	}
	return values
}
