package main

import (
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/campaign/knownbugs"
	"coup/systems"
)

// Version 1.25.1 is the one of the bug report, and 1.30.2 fences an isolated primary only through its liveness probe.
// Both must lose commits with asynchronous replication, and neither with synchronous replication.
func TestCloudNativePGInKubernetes(t *testing.T) {
	needCluster(t)
	bug, err := knownbugs.Find("cloudnative-pg-split-brain")
	require.NoError(t, err)
	for _, version := range []string{"v1.25.1", "v1.30.2"} {
		t.Run(version, func(t *testing.T) {
			installOperator(t, version)
			t.Run("asynchronous", func(t *testing.T) {
				n := startPostgreSQL(t, "asynchronous")
				began := time.Now()
				r := n.expect(record.Violation, n.command("bin/coup", strings.Fields(bug.Run+" --seed 1")...))
				require.True(t, bug.Matches(r.Verdict, r.Reasons[0]), "%+v", r.Reasons)
				require.Less(t, time.Since(began), 10*time.Minute)
			})
			t.Run("synchronous", func(t *testing.T) {
				n := startPostgreSQL(t, "synchronous")
				before := n.primary()
				r := n.verdict(n.command("bin/coup", strings.Fields(bug.Control+" --seed 1")...))
				// In 1.25.1, commits can wait for minutes while the remaining replica tries to connect to the old primary.
				if version == "v1.25.1" && r.Verdict == record.Unavailable {
					require.Len(t, r.Reasons, 1)
					require.Equal(t, "outage", r.DistinctFailures[0].Signature)
				} else {
					require.Equal(t, record.Pass, r.Verdict, "%+v", r.Reasons)
				}
				require.NotEqual(t, before, n.primary(), "a control without a failover proves nothing")
			})
		})
	}
}

// installOperator installs a release of CloudNativePG from its own manifest, with only the image changed.
func installOperator(t *testing.T, version string) {
	const module = "github.com/cloudnative-pg/cloudnative-pg"
	manager, err := build(t.Context(), systems.Source{Name: "cloudnative-pg", Version: version,
		Module: "module built\n\ngo 1.24\n\nrequire " + module + " " + version + "\n", Package: module + "/cmd/manager"})
	require.NoError(t, err)
	source, err := moduleDir(t.Context(), module+"@"+version)
	require.NoError(t, err)
	number, program := version[1:], "operator/manager_"+runtime.GOARCH
	operator := programImage("coup/cloudnative-pg:"+number, "/"+program, manager)
	operator.files = append(operator.files, imageFile{path: "/manager", link: program})
	require.NoError(t, kube.load(operator))

	n := namespace{t, "cnpg-system"}
	manifest := n.read(filepath.Join(source, "releases", "cnpg-"+number+".yaml"))
	manifest = regexp.MustCompile(`\S+/cloudnative-pg:`+regexp.QuoteMeta(number)).ReplaceAllString(manifest, operator.name)
	manifest = strings.ReplaceAll(manifest, "imagePullPolicy: Always", "imagePullPolicy: Never")
	t.Cleanup(func() {
		remove := admin("kubectl", "delete", "--filename=-", "--timeout=10m")
		remove.Stdin = strings.NewReader(manifest)
		n.output(remove)
	})
	n.apply(manifest)
	n.kubectl("rollout", "status", "deployment/cnpg-controller-manager", "--timeout=10m")
}

// startPostgreSQL creates the example's cluster with the given kind of replication, in the namespace of that name.
func startPostgreSQL(t *testing.T, replication string) namespace {
	n := newNamespace(t, replication).allowFaults()
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres") // the pattern is well formed
	require.NotEmpty(t, servers, "install the package postgresql")
	dir := filepath.Dir(filepath.Dir(servers[len(servers)-1]))
	postgres := image{name: "coup/postgresql:" + filepath.Base(dir), files: append(
		n.installed(dir, "/usr/share/postgresql", "/usr/share/zoneinfo/UTC", "/usr/share/zoneinfo/Etc", "/bin/sh",
			"/bin/cp", "/bin/chmod", "/usr/bin/locale"),
		imageFile{path: "/etc/passwd", text: "postgres:x:26:26::/var/lib/postgresql:/bin/sh\n"})}
	programs, _ := filepath.Glob(filepath.Join(dir, "bin", "*"))
	for _, program := range programs {
		postgres.files = append(postgres.files, imageFile{path: "/usr/bin/" + filepath.Base(program), link: program})
	}
	require.NoError(t, kube.load(postgres))
	manifest := n.read("examples/kubernetes/cloudnative-pg/"+replication+".yaml", "coup/postgresql:15", postgres.name)
	n.await("the operator's webhook", 2*time.Minute, func() bool {
		create := admin("kubectl", "create", "--namespace="+n.name, "--filename=-")
		create.Stdin, create.Stderr = strings.NewReader(manifest), t.Output()
		return create.Run() == nil
	})
	t.Cleanup(func() { // the namespace would wait for half of the pods' grace period, which is 30 minutes
		n.kubectl("delete", "cluster/orders")
		n.kubectl("delete", "pods", "--all", "--grace-period=1")
	})
	n.kubectl("wait", "cluster/orders", "--for=jsonpath={.status.readyInstances}=3", "--timeout=15m")
	n.kubectl("wait", "cluster/orders", "--for=condition=Ready", "--timeout=5m")
	return n
}

func (n namespace) primary() string {
	return n.kubectl("get", "cluster/orders", "--output=jsonpath={.status.currentPrimary}")
}
