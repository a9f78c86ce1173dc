//go:build suite || compat

package clients

import "testing"

const snapshot = `git -C "$ROOT" ls-files -co --exclude-standard clients package.json .gitignore | tar -cf - -C "$ROOT" -T - | tar -xf -
git init -q
git add .
git -c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit -qm snapshot`

// Snapshot commits a working tree's clients to a new repository, so that uncommitted changes are
// tested too. It returns the repository's folder.
func Snapshot(t *testing.T, root string) string {
	t.Helper()
	repo := t.TempDir()
	startScript(t, repo, snapshot, "ROOT="+root).Wait()
	return repo
}

const (
	pythonSetup = `python3 -m venv venv
cp -R "$TESTS/clients/python/tests" .
`
	pythonTest   = "venv/bin/python -m unittest discover -f -s tests"
	pythonReview = "venv/bin/python tests/review.py"

	nodeSetup = `echo '{"type": "module"}' >package.json
cp "$TESTS"/clients/typescript/test/*.test.ts .
`
	// The test is compiled against the installed declarations.
	nodeCompile = ` typescript@7.1.2 @types/node@26
npx tsc --strict --skipLibCheck --types node --module nodenext ./*.test.ts`
	nodeTest   = "node client.test.js"
	nodeReview = "node review.test.js"
)

// Method is a documented way to install a client.
type Method struct {
	Name                  string
	install, test, review string
}

// The methods that use git need a repository as their source.
// PythonGit runs the tests of Client on AsyncClient, which saves a third installation and server.
var (
	PythonWheel = Method{"python wheel", pythonSetup + `venv/bin/pip wheel --no-deps "$REPO/clients/python"; venv/bin/pip install ./leasehold-*.whl`, pythonTest, pythonReview}
	PythonGit   = Method{"python git", pythonSetup + `venv/bin/pip install "git+file://$REPO#subdirectory=clients/python"`, "CLIENT=async " + pythonTest, "CLIENT=async " + pythonReview}
	NodeTarball = Method{"node tarball", nodeSetup + `npm pack "$REPO"; npm install ./leasehold-*.tgz` + nodeCompile, nodeTest, nodeReview}
	NodeGit     = Method{"node git", nodeSetup + `npm install "git+file://$REPO"` + nodeCompile, nodeTest, nodeReview}
)

// Installation is a folder with an installed client and tests for it. Python is in its subfolder venv.
type Installation struct {
	Dir          string
	test, review string
}

// Install installs the client of the tree source, with the tests of the tree tests. It may write to source.
func (m Method) Install(t *testing.T, source, tests string) Installation {
	t.Helper()
	installed := Installation{t.TempDir(), m.test, m.review}
	installed.Start(t, m.install, "REPO="+source, "TESTS="+tests).Wait()
	return installed
}

// Start starts a shell script in the installation's folder.
func (i Installation) Start(t *testing.T, script string, environ ...string) Script {
	return startScript(t, i.Dir, script, environ...)
}
