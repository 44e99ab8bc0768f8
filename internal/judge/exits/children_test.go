package exits

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/internal/faultspec"
)

func TestParentsReportCrashSignals(t *testing.T) {
	for line, want := range map[string]string{
		"LOG:  server process (PID 7) was terminated by signal 11: Segmentation fault": "SIGSEGV",
		"7:M # Background saving terminated by signal 6":                               "SIGABRT",
		"[alert] 1#1: worker process 7 exited on signal 7 (core dumped)":               "SIGBUS",
		"child pid 7 exit signal Floating point exception (8)":                         "SIGFPE",
		"exited: store (terminated by SIGILL; not expected)":                           "SIGILL",
		"store.service: Main process exited, code=dumped, status=11/SEGV":              "SIGSEGV",
		"worker failed: signal: segmentation fault":                                    "SIGSEGV",
		"server process (PID 7) was terminated by signal 9: Killed":                    "",
		"worker process 7 exited on signal 64":                                         "",
		"worker process 7 exited with exit code 11":                                    "",
		"workers killed by SIGSEGV so far: 0":                                          "",
		"status: 0 workers killed by signal 11":                                        "",
		"workers killed by SIGSEGV so far: 10":                                         "SIGSEGV",
		"worker 0 killed by SIGSEGV, restarts: 0":                                      "SIGSEGV",
		"worker killed by SIGSEGV: 0x10":                                               "SIGSEGV",
		"killed by SIGSEGV: 0, killed by SIGBUS: 1":                                    "SIGBUS",
		"installed a handler for signal 11 (SIGSEGV)":                                  "",
	} {
		require.Equal(t, want, noticedSignal(line).Name, line)
		require.Equal(t, want != "", len(matchesIn(t, OpenLogs(t.TempDir(), common.Patterns), line+"\n")) > 0, line)
	}
}

func TestCrashOfAChildProcess(t *testing.T) {
	const (
		segv, abort = nodelog.Died + "SIGSEGV", nodelog.Died + "SIGABRT"
		sent, noted = nodelog.ParentSent + "SIGABRT", "worker 7 was terminated by signal 6"
		raised      = nodelog.Raised + "SIGABRT"
	)
	contained := func() *story { return serving().with(func(s *story) { s.rules.UnseenSenders = true }) }
	aborted := record.Exit{Status: "signal: aborted", RestartedBy: cluster.RestartedByParent}
	for name, c := range map[string]struct {
		*story
		want string
	}{
		"seen by the kernel":   {serving().logs(11, segv), "logged-crash"},
		"and by the parent":    {serving().logs(11, abort).logs(11, noted), "logged-crash"},
		"after an assertion":   {serving().logs(11, "a: a.c:1: f: Assertion `n' failed.").logs(11, abort), "logged-crash"},
		"after a slow handler": {serving().logs(3, "got signal 6").exits(11, "got signal 6", aborted), "exit"},
		"of the server itself": {serving().logs(11, abort).exits(11, "", aborted), "exit"},
		"beside a clean exit": {serving().logs(11, segv).exits(11, "", record.Exit{StopRequested: true}),
			"logged-crash"},
		"aborted by its parent":  {serving().logs(11, sent).logs(11, abort).logs(11, noted), ""},
		"which aborted another":  {serving().logs(11, sent).logs(11, abort).logs(12, abort), "logged-crash"},
		"while another aborted":  {serving().logs(11, sent).logs(11, raised).logs(11, abort), "logged-crash"},
		"and both survived":      {serving().logs(11, sent).logs(11, raised), ""},
		"or did so long ago":     {serving().logs(3, sent).logs(11, abort), "logged-crash"},
		"or sent another signal": {serving().logs(11, sent).logs(11, segv), "logged-crash"},
		"a probe of the CPU": {serving().logs(11, nodelog.Probed+"SIGILL").logs(11, nodelog.Died+"SIGILL").
			logs(11, "Illegal instruction (core dumped)"), ""},
		"another probe":          {serving().logs(11, nodelog.Probed+"SIGSEGV").logs(11, segv), "inconclusive"},
		"just after a probe":     {serving().logs(11, nodelog.Probed+"SIGSEGV").logs(11, segv).logs(12, segv), "logged-crash"},
		"on a full disk":         {serving().files(10, faultspec.FilesRefused).logs(11, abort), "disk-error-log"},
		"which is no segfault":   {serving().files(10, faultspec.FilesRefused).logs(11, segv), "inconclusive"},
		"beyond the clock limit": {skewed(1).logs(11, abort), "inconclusive"},
		"by an unseen sender":    {contained().logs(11, abort).logs(11, noted), "inconclusive"},
		"but with a reason": {contained().logs(11, "a: a.c:1: f: Assertion `n' failed.").logs(11, abort),
			"logged-crash"},
		"or another signal": {contained().logs(11, segv), "logged-crash"},
	} {
		require.Equal(t, c.want, c.outcome(), name)
	}
}

func TestLogFilesAreSearchedWithoutTheirCopies(t *testing.T) {
	l := OpenLogs(t.TempDir(), common.Patterns)
	appendLog(t, l, "logs/file-server.log", "12:00:00 "+corrupt+"\n")
	require.Len(t, matchesIn(t, l, ""), 1)
	appendLog(t, l, "../n2/logs/file-server.log", "12:00:00 "+corrupt+"\n")
	require.Empty(t, matchesIn(t, l, ""))
	appendLog(t, l, "../n2/logs/file-server.log", "12:00:01 "+corrupt+"\n")
	require.Equal(t, "n2", matchesIn(t, l, "")[0].Node)
}

func TestAChildCrashIsDatedBeforeTheOutputIsCollected(t *testing.T) {
	l := OpenLogs(t.TempDir(), common.Patterns)
	appendLog(t, l, "node.log", corrupt+"\n")
	appendLog(t, l, "logs/kernel.log", nodelog.Died+"SIGBUS\n")
	require.NoError(t, l.SearchFurther(record.Span{From: seconds(3), To: seconds(4)}, nil))
	found := l.Take(record.Never)
	require.Len(t, found, 1)
	require.Equal(t, seconds(3), found[0].Since)
}

func TestOnlyTheKernelRefutesANoticeOfADeath(t *testing.T) {
	const mention, watched = "a worker that is killed by SIGSEGV will be restarted", nodelog.Watched + "\n"
	for name, c := range map[string]struct{ kernel, line, want string }{
		"nothing died":       {watched, mention, ""},
		"watched too late":   {"", mention, "logged-crash"},
		"events are missing": {watched + nodelog.Incomplete + "\n", mention, "logged-crash"},
		"a child failed":     {watched + nodelog.Failed + "\n", mention, "logged-crash"},
		"a handler's report": {watched, "mysqld got signal 11", "logged-crash"},
	} {
		l, s := OpenLogs(t.TempDir(), common.Patterns), serving()
		appendLog(t, l, "logs/kernel.log", c.kernel)
		for _, i := range matchesIn(t, l, c.line+"\n") {
			i.Since, i.At = seconds(11), seconds(12)
			s.add(i)
		}
		require.Equal(t, c.want, s.outcome(), name)
	}
}

func TestADiskFaultExcusesNothingBeforeItsFirstFailedCall(t *testing.T) {
	for at, excused := range map[int]bool{11: false, 14: true} {
		s := serving().fault(10, record.Fault{Effect: record.Effect{Files: faultspec.FilesFailedCall},
			IntactUntil: seconds(13)}).logs(at, goPanic)
		require.Equal(t, excused, s.outcome() == "disk-error-log", at)
	}
}

func TestTheVerdictNamesAProcessThatDied(t *testing.T) {
	for _, before := range []string{nodelog.Probed + "SIGILL\n", ""} {
		l, s := OpenLogs(t.TempDir(), common.Patterns), serving()
		appendLog(t, l, "logs/kernel.log", before+nodelog.Died+"SIGILL\n"+nodelog.Named+"`probe`\n")
		s.Incidents = append(s.Incidents, matchesIn(t, l, "")...)
		reasons := s.rules.Judge(s.Evidence).Reasons
		require.Len(t, reasons, 1)
		require.Contains(t, reasons[0].Text, ". The process was `probe`.")
	}
}
