package nodelog

import (
	"encoding/binary"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

func logsIn(t *testing.T, kept string) map[string]string {
	entries, err := os.ReadDir(filepath.Join(kept, Dir))
	require.NoError(t, err)
	logs := map[string]string{}
	for _, entry := range entries {
		text, err := os.ReadFile(filepath.Join(kept, Dir, entry.Name()))
		require.NoError(t, err)
		logs[entry.Name()] = string(text)
	}
	return logs
}

func TestEachNewLineOfALogFileIsCopiedOnce(t *testing.T) {
	kept, data := t.TempDir(), t.TempDir()
	appendTo(data, "server.log", []byte("of an earlier start\n"))
	r := NewRecorder(kept, 1, time.Now(), data)
	appendTo(data, "server.log", []byte("before the rotation\n"))
	require.NoError(t, os.Rename(data+"/server.log", data+"/server.log.1"))
	appendTo(data+"/log", "monday", []byte("first\n"))
	appendTo(data, "raft.log", []byte("\x00\x00\x00\x05entry"))
	appendTo(data, "keys", []byte("data\n"))
	r.Flush(true)
	appendTo(data, "server.log", []byte("after it\n"))
	require.NoError(t, os.WriteFile(data+"/log/monday", []byte("written again\n"), 0o644))
	r.Died(syscall.SIGTERM, "")
	r.Died(syscall.SIGBUS, "")
	r.Close()
	require.Equal(t, map[string]string{"file-server.log": "before the rotation\nafter it\n",
		"file-log-monday.log": "first\nwritten again\n", KernelFile: Died + "SIGBUS\n"}, logsIn(t, kept))
}

func TestLogsAreToldFromDataAndRotatedCopies(t *testing.T) {
	const text, raw = "broken page\n", "\x00\x00\x00\x00\x00\x00\x00\x05"
	entry := `{"term":1,"command":"` + strings.Repeat("set a key ", 13) + `"}`
	for _, c := range []struct {
		name, content string
		open, copied  bool
	}{
		{"20270101.log", text, false, true},
		{"srv.host.root.log.ERROR.20270101-120000.77", text, false, true},
		{"server.log.2027-01-01", text, true, true},
		{"server.log.2027-01-01", text, false, false},
		{"000003.log", text, true, false},
		{"00000000000020270101.log", text, true, false},
		{"server.log", "broken page: " + raw + "\n", false, true},
		{"raft.log", raw + text, true, false},
		{"raft.log", "WAL format 1" + raw, true, false},
		{"n1.log", strings.Repeat("\x00\x00\x00\x96"+entry, 3), true, false},
		{"n1.log", strings.Repeat("\x96\x00\x00\x00"+entry+"\n", 3), true, false},
		{"n1.log", "JOURNAL1" + strings.Repeat("\n\x96\x01"+entry, 3), true, false},
		{"server.log", "\x00" + strings.Repeat(text, 9), false, true},
	} {
		kept, data := t.TempDir(), t.TempDir()
		r := NewRecorder(kept, 1, time.Now(), data)
		r.Watch(nil, func() []string { return []string{"/proc/self"} })
		file, err := os.Create(filepath.Join(data, c.name))
		require.NoError(t, err)
		if !c.open {
			require.NoError(t, file.Close())
		}
		r.Flush(true)
		appendTo(data, c.name, []byte(c.content))
		r.Close()
		_ = file.Close()
		copied := logsIn(t, kept)["file-"+strings.TrimSuffix(c.name, ".log")+".log"]
		require.Equal(t, c.copied, copied == c.content, "%+v", c)
	}
}

func TestALinkMakesAFileBesideItALog(t *testing.T) {
	kept := t.TempDir()
	data := t.TempDir()
	elsewhere := t.TempDir()
	r := NewRecorder(kept, 1, time.Now(), data)
	r.Flush(true)
	appendTo(elsewhere, "foreign", []byte("not the node's\n"))
	require.NoError(t, os.Symlink(elsewhere+"/foreign", data+"/foreign.log"))
	appendTo(data, "monday", []byte("first\n"))
	require.NoError(t, os.Symlink("monday", data+"/current.log"))
	r.Flush(true)
	require.NoError(t, os.Remove(data+"/current.log"))
	appendTo(data, "tuesday", []byte("second\n"))
	require.NoError(t, os.Symlink("/mounted/data/tuesday", data+"/current.log"))
	r.Close()
	require.Equal(t, map[string]string{"file-current.log": "first\nsecond\n"}, logsIn(t, kept))
}

func TestAnOpenLogFileIsFoundAnywhere(t *testing.T) {
	kept := t.TempDir()
	log, err := os.Create(filepath.Join(t.TempDir(), "server.err"))
	require.NoError(t, err)
	defer log.Close()
	r := NewRecorder(kept, 1, time.Now())
	r.Watch(nil, func() []string { return []string{"/proc/self"} })
	r.Flush(true)
	_, err = log.WriteString("broken\n")
	require.NoError(t, err)
	r.Close()
	var all string
	for _, text := range logsIn(t, kept) {
		all += text
	}
	require.Contains(t, all, "broken\n")
}

func TestALogThatIsReopenedForEachLineIsFound(t *testing.T) {
	kept, dir := t.TempDir(), t.TempDir()
	appendTo(dir, "server.log", []byte("old\n"))
	r := NewRecorder(kept, 1, time.Now())
	for i, line := range []string{"one\n", "two\n"} {
		r.Opens(dir+"/server.log", int64(4+4*i))
		appendTo(dir, "server.log", []byte(line))
	}
	r.Close()
	require.Equal(t, []string{"one\ntwo\n"}, slices.Collect(maps.Values(logsIn(t, kept))))
}

func TestOnlyADeathOfTheFirstStartMayBeAProbe(t *testing.T) {
	kept := t.TempDir()
	for start, signal := range []syscall.Signal{syscall.SIGILL, syscall.SIGILL, syscall.SIGSEGV} {
		r := NewRecorder(kept, start+1, time.Now())
		r.Starting()
		r.Died(signal, "")
		r.Listening()
		r.Died(signal, "")
		r.Close()
	}
	events := logsIn(t, kept)[KernelFile]
	require.Equal(t, 2, strings.Count(events, Probed+"SIGILL"))
	require.NotContains(t, events, Probed+"SIGSEGV")
}

func appendTo(dir, name string, text []byte) {
	_ = os.MkdirAll(dir, 0o755)
	if log, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644); err == nil {
		_, _ = log.Write(text)
		_ = log.Close()
	}
}

// Catches a line that goes missing without a record, and a loss that is recorded although the line was found.
func TestALineIsCopiedOrItsLossIsRecorded(t *testing.T) {
	const first, wanted = "the server has started\n", "the index is broken\n"
	for name, c := range map[string]struct {
		script string
		lost   bool
	}{
		"rotated twice": {`mv server.log server.log.2; say >server.log.1; : >server.log`, false},
		"rotated away":  {`rm server.log; echo >server.log.1; : >server.log`, true},
		"copied first":  {`say >>server.log; cp server.log server.log.1; : >server.log`, false},
		"truncated":     {`say >>server.log; : >server.log`, true},
		"after zeros":   {`head -c 999 /dev/zero >>server.log; say >>server.log`, false},
		"many segments": {`mkdir log; for i in $(seq 1100); do printf '\0\1' >log/s$i; done; say >z.log`, false},
		"too many logs": {`mkdir log; for i in $(seq 1100); do echo a >log/s$i; done; say >z.log`, true},
	} {
		kept := t.TempDir()
		data := t.TempDir()
		r := NewRecorder(kept, 1, time.Now(), data)
		appendTo(data, "server.log", []byte(first))
		r.Flush(true)
		script := exec.Command("sh", "-ec", "say() { printf '"+wanted+"'; }; "+c.script)
		script.Dir = data
		require.NoError(t, script.Run(), name)
		r.Close()
		stream, err := os.ReadFile(filepath.Join(kept, StreamFile))
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(string(stream), first), name)
		require.Equal(t, !c.lost, strings.Contains(string(stream), wanted), name)
		require.Equal(t, c.lost, strings.Contains(string(stream), LostFile), name)
	}
}

// A process that did not open its log for appending keeps its offset when the log is truncated, and so leaves a hole.
func TestALineAfterTheHoleOfATruncatedLogIsCopied(t *testing.T) {
	kept, data := t.TempDir(), t.TempDir()
	r := NewRecorder(kept, 1, time.Now(), data)
	log, err := os.Create(data + "/server.log")
	require.NoError(t, err)
	defer log.Close()
	before := strings.Repeat("msg=tick\n", chunkBytes/4)
	_, err = log.WriteString(before)
	require.NoError(t, err)
	r.Flush(true)
	require.NoError(t, log.Truncate(0))
	_, err = log.WriteString("msg=broken\n")
	require.NoError(t, err)
	r.Close()
	require.Equal(t, "msg=broken\n", strings.TrimPrefix(logsIn(t, kept)["file-server.log"], before))
}

func TestALogInUTF16IsDecodedWhereverItsWritesEnd(t *testing.T) {
	const text = "the index of \U0001F511 is broken\n"
	for _, order := range []binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian} {
		for _, mark := range []string{"", "\ufeff"} {
			var raw []byte
			for _, unit := range utf16.Encode([]rune(mark + text)) {
				raw = order.AppendUint16(raw, unit)
			}
			kept, data := t.TempDir(), t.TempDir()
			r := NewRecorder(kept, 1, time.Now(), data)
			appendTo(data, "server.log", raw[:headBytes])
			for _, b := range raw[headBytes:] {
				r.Flush(true)
				appendTo(data, "server.log", []byte{b})
			}
			r.Close()
			require.Equal(t, map[string]string{"file-server.log": text}, logsIn(t, kept), "%v %q", order, mark)
		}
	}
}

// Catches a job's log that keeps every run from passing, and an exemption that hides the loss of another log.
func TestAnOptionalLogIsCopiedButMayBeOverwritten(t *testing.T) {
	kept, data := t.TempDir(), t.TempDir()
	r := NewRecorder(kept, 1, time.Now(), data)
	r.SetOptional([]string{"back*.log"})
	for _, name := range []string{"backup.log", "server.log"} {
		require.NoFileExists(t, filepath.Join(kept, LostFile))
		for _, line := range []string{"the first job has ended\n", "the second job has ended\n"} {
			require.NoError(t, os.WriteFile(filepath.Join(data, name), []byte(line), 0o644))
			r.Flush(true)
		}
	}
	r.Close()
	require.Contains(t, logsIn(t, kept)["file-backup.log"], "second job")
	lost, err := os.ReadFile(filepath.Join(kept, LostFile))
	require.NoError(t, err)
	require.Regexp(t, "server.log was truncated.*optional_logs", string(lost))
}
