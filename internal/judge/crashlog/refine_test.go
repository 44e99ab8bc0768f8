package crashlog

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// Each log stands for two bugs, which differ in BUG and share the signature of release 0.7.0.
func TestRefinementSeparatesBugsAndKeepsTheirAlias(t *testing.T) {
	const (
		failed = "exit status 1"
		fatal  = "A fatal error has been detected by the Java Runtime Environment"
		jvm    = "#\n# " + fatal + ":\n#\n#  SIGSEGV (0xb) at pc=0x7f, pid=7, tid=8\n# Problematic frame:\n"
		trace  = "\n*** Check failure stack trace: ***\n    @     0x7f  google::LogMessage::Fail()\n    @     0x55  "
		check  = "F20270101 08:00:27.628214     7 BUG.cc:41] Check failed: s.ok()"
		thrown = "Exception in thread \"main\" java.io.EOFException\n"
	)
	noise := strings.Repeat("\n12:00:01 INFO closing a connection", 60) + "\n"
	for _, c := range []struct{ status, log, signature, alias string }{
		{aborted, jvm + "# J 69% c2 store.BUG.scan(J)J (8 bytes) @ 0x7f [0x7f+0x1f]", "SIGSEGV in store.BUG.scan", "# " + fatal},
		{aborted, jvm + "# j  store.BUG.scan(J)J+3", "SIGSEGV in store.BUG.scan", "# " + fatal},
		{aborted, jvm + "# C  [libBUG.so+0x11]", "SIGSEGV in libBUG.so+0x11", "# " + fatal},
		{aborted, jvm + "# V  [libjvm.so+0xe] Unsafe_GetLong+0x1\nj  sun.misc.Unsafe.getLong(J)J+0\nj  BUG.scan()V+3",
			"SIGSEGV in Unsafe_GetLong from BUG.scan", "SIGSEGV in Unsafe_GetLong"},
		{aborted, check + trace + "BUG::Load()", "assertion failed in BUG::Load: s.ok()", "assertion failed: s.ok()"},
		{aborted, check + trace + "(unknown)\n    @ 0x56  main", "assertion failed in BUG.cc:41: s.ok()",
			"assertion failed: s.ok()"},
		{aborted, check, "assertion failed in BUG.cc:41: s.ok()", "assertion failed: s.ok()"},
		{aborted, "F0101 08:00:27.6 7 a.cc:4] bad checksum" + trace + "BUG()", "bad checksum in BUG", "bad checksum"},
		{failed, thrown + "\tat org.rare.In.read(In.java:1)\n\tat io.netty.A.b(A.java:1)\n\tat org.db.Log.BUG(Log.java:4)",
			"java.io.EOFException in org.rare.In.read from org.db.Log.BUG", "java.io.EOFException in org.rare.In.read"},
		{failed, thrown + "\tat org.db.Log.BUG(Log.java:4)\n\tat org.db.net.A.b(A.java:1)\n\tat io.netty.A.b(A.java:1)",
			"java.io.EOFException in org.db.Log.BUG", ""},
		{failed, "RangeError: bad size\n    at read (/a/node_modules/@b/c/i.js:1:2)\n    at BUG (/a/s.js:3:4)",
			"RangeError: bad size in read from BUG", "RangeError: bad size in read"},
		{failed, "Traceback (most recent call last):\n  File \"/s.py\", line 2, in BUG\n    size(b)\n" +
			"  File \"/v/site-packages/codec.py\", line 9, in size\n    b[k]\nKeyError: 4",
			"KeyError in size from BUG: b[k]", "KeyError in size: b[k]"},
		{failed, thrown + noise + "\tat db.Log.BUG(Log.java:4)", "java.io.EOFException in db.Log.BUG", failed},
		{failed, "panic: bad size" + noise + "goroutine 1 [running]:\nmain.BUG()", "panic: bad size in main.BUG",
			"panic: bad size"},
		{failed, "java.io.EOFException\n\tat db.Log.BUG(Log.java:4)" + noise,
			"java.io.EOFException in db.Log.BUG; then exit status *", failed},
		{failed, "12:00:00 ERROR cannot read the BUG" + noise, "cannot read the BUG; then exit status *", failed},
	} {
		for _, bug := range []string{"wal", "snapshot"} {
			id := Identify(Crash{Status: c.status, Log: strings.Split(strings.ReplaceAll(c.log, "BUG", bug), "\n")})
			assert.Equal(t, strings.ReplaceAll(c.signature, "BUG", bug), id.Signature)
			assert.Equal(t, c.alias, id.Alias, id.Signature)
		}
	}
}
