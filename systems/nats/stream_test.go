package nats

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// serve starts a server that sends canned responses. Each is for the requests that begin with its key, which is a
// subject and the sequence number of the requested message, or "with ID" for a message that has one. An empty response
// closes the connection.
func serve(t *testing.T, answers map[string]string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				fmt.Fprint(c, "INFO {\"server_id\":\"S\"}\r\n")
				lines := bufio.NewScanner(c)
				for lines.Buffer(nil, 1<<20); lines.Scan(); {
					words := strings.Fields(lines.Text())
					if len(words) == 1 && words[0] == "PING" {
						fmt.Fprint(c, "PONG\r\n")
					}
					if len(words) < 4 || !strings.HasSuffix(words[0], "PUB") {
						continue
					}
					request := words[1]
					if _, after, found := strings.Cut(line(lines), `"seq":`); found {
						request += " " + after[:1]
					}
					if words[0] == "HPUB" && strings.HasPrefix(line(lines), "Nats-Msg-Id: ") {
						request += " with ID"
					}
					for asked, answer := range answers {
						switch {
						case !strings.HasPrefix(request, asked):
						case answer == "":
							return
						case answer == "nobody":
							fmt.Fprintf(c, "PING\r\nHMSG %s 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n", words[2])
						default: // preceded by a late response to another request
							fmt.Fprintf(c, "MSG inbox.old 1 2\r\n{}\r\nMSG %s 1 %d\r\n%s\r\n", words[2], len(answer), answer)
						}
					}
				}
			}()
		}
	}()
	return "http://" + l.Addr().String()
}

// line returns the next line.
func line(lines *bufio.Scanner) string {
	lines.Scan()
	return lines.Text()
}

// Catches a response that is classified with the wrong outcome, which causes false alarms and hides real anomalies.
func TestClientClassesAnswers(t *testing.T) {
	read := workload.Op{F: history.Read, Key: "k1", Node: "n1"}
	add := workload.Op{F: history.Add, Key: "k1", Node: "n1", Value: history.Int(7)}
	set, log, registers := "set", "log", "registers"
	write := workload.Op{F: history.Write, Key: "k1", Node: "n1", Value: history.Int(7)}
	cas := workload.Op{F: history.CAS, Key: "k1", Node: "n1", Value: history.Pair{7, 8}}
	const (
		get   = "$JS.API.STREAM.MSG.GET"
		info  = "$JS.API.STREAM.INFO"
		seven = `{"message":{"subject":"registers.k1","seq":5,"data":"Nw=="}}`
		empty = `{"error":{"code":404,"err_code":10037,"description":"no message found"}}`
		moved = `{"error":{"code":400,"err_code":10071,"description":"wrong last sequence: 6"}}`
	)
	const gone = `{"error":{"code":404,"err_code":10059,"description":"stream not found"}}`
	for name, c := range map[string]struct {
		of      string // workload
		op      workload.Op
		answers map[string]string
		want    history.Type
		value   history.Value
		held    history.Value
	}{
		"add": {set, add, map[string]string{"set.k1.7 with ID": `{"stream":"SETS","seq":4}`},
			history.OK, history.Int(7), nil},
		"add without an answer":    {set, add, map[string]string{"set.k1.7": ""}, history.Info, history.Int(7), nil},
		"add that nobody hears":    {set, add, map[string]string{"set.k1.7": "nobody"}, history.Info, history.Int(7), nil},
		"add that names no number": {set, add, map[string]string{"set.k1.7": `{}`}, history.Info, history.Int(7), nil},
		"read": {set, read, map[string]string{"set.barrier": `{"seq":5}`,
			info: `{"state":{"last_seq":5,"subjects":{"set.k1.7":1}}}`},
			history.OK, history.ListOf(history.Int(7)), nil},
		"read of an element twice": {set, read, map[string]string{"set.barrier": `{"seq":5}`,
			info: `{"state":{"last_seq":5,"subjects":{"set.k1.7":2}}}`},
			history.OK, history.ListOf(history.Int(7), history.Int(7)), nil},
		"read by a leader of before": {set, read, map[string]string{"set.barrier": `{"seq":5}`,
			info: `{"state":{"last_seq":4}}`}, history.Fail, nil, nil},
		"read of a stream that is gone": {set, read, map[string]string{"set.barrier": "nobody", info: gone}, history.OK,
			history.ListOf(), nil},
		"read while nobody leads": {set, read, map[string]string{"set.barrier": "nobody", info: "nobody"},
			history.Fail, nil, nil},

		"write": {registers, write, map[string]string{"registers.k1 with ID": `{"seq":5}`},
			history.OK, history.Int(7), nil},
		"read of a register": {registers, read, map[string]string{get: seven, "registers.k1": `{"seq":6}`},
			history.OK, history.Int(7), nil},
		"read of nothing": {registers, read, map[string]string{get: empty, "registers.k1": `{"seq":6}`},
			history.OK, nil, nil},
		"read that is overtaken": {registers, read, map[string]string{get: seven, "registers.k1": moved},
			history.Fail, nil, nil},
		"cas": {registers, cas, map[string]string{get: seven, "registers.k1": `{"seq":6}`}, history.OK,
			history.Pair{7, 8}, nil},
		"cas that is overtaken": {registers, cas, map[string]string{get: seven, "registers.k1": moved}, history.Info,
			history.Pair{7, 8}, nil},
		"cas without an answer": {registers, cas, map[string]string{get: seven, "registers.k1": ""}, history.Info,
			history.Pair{7, 8}, nil},
		"cas that never began": {registers, cas, map[string]string{get: ""}, history.Fail, history.Pair{7, 8}, nil},
		"cas of nothing": {registers, cas, map[string]string{get: empty, "registers.k1": `{"seq":6}`},
			history.Fail, history.Pair{7, 8}, history.Absent{}},
		"cas of nothing, unanswered": {registers, cas, map[string]string{get: empty, "registers.k1": ""}, history.Fail,
			history.Pair{7, 8}, nil},
		"read of a log": {log, read, map[string]string{"log.k1.barrier": `{"seq":6}`,
			get + ".COUP 1": `{"message":{"subject":"log.k1.entry","seq":4,"data":"Nw=="}}`,
			get + ".COUP 5": `{"message":{"subject":"log.k1.barrier","seq":6}}`},
			history.OK, history.ListOf(history.Int(7)), nil},
		"read of a log by a leader of before": {log, read, map[string]string{"log.k1.barrier": `{"seq":6}`,
			get + ".COUP 1": `{"message":{"subject":"log.k1.entry","seq":4,"data":"Nw=="}}`, get + ".COUP 5": empty},
			history.Fail, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := []cluster.Node{{ID: "n1", ClientURL: serve(t, c.answers)}}
			connection, err := System{}.Connect(systems.Settings{Workload: c.of}, func() []cluster.Node { return nodes })
			require.NoError(t, err)
			defer connection.Close()
			done := connection.Client().Do(t.Context(), c.op)
			require.Equal(t, c.want, done.Type, done.Error)
			require.Equal(t, c.value, done.Value)
			require.Equal(t, c.held, done.Held)
		})
	}
}
