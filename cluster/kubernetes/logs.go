package kubernetes

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/nodelog"
	"coup/internal/process"
)

// logFiles appends to the files in the directory of one node.
type logFiles struct {
	dir string

	mu        sync.Mutex
	failure   error               // the first
	instances map[string][]string // by file, the IDs of the containers that have written to it
}

func newLogFiles(run, node string) *logFiles {
	return &logFiles{dir: filepath.Join(run, "nodes", node), instances: map[string][]string{}}
}

// append adds whole lines. instance is the ID of the container that wrote them, or empty.
func (f *logFiles) append(name, instance, text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if instance != "" && !slices.Contains(f.instances[name], instance) {
		f.instances[name] = append(f.instances[name], instance)
	}
	start := 1 + slices.Index(f.instances[name], instance)
	f.failure = cmp.Or(f.failure, nodelog.Append(f.dir, name, start, text))
}

func (f *logFiles) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failure
}

// copyLog copies the log of all instances of a pod's container, until the pod is gone. fromNow skips what it has logged
// so far.
func (a *attached) copyLog(write func(instance, text string), p kubeapi.Pod, container string, fromNow bool) {
	var last time.Time // of the latest line that was copied, on the kubelet's clock
	finished := ""     // the instance whose whole log was copied
	for begun := time.Now(); ; {
		now, exists := a.pods.Get(p.UID)
		if !exists {
			return
		}
		if status := now.StatusOf(container); status.ContainerID != finished {
			query := url.Values{"container": {container}, "follow": {"true"}, "timestamps": {"true"}}
			if !last.IsZero() {
				query.Set("sinceTime", last.Format(time.RFC3339))
			} else if fromNow {
				query.Set("sinceSeconds", fmt.Sprint(1+int(time.Since(begun).Seconds())))
			}
			stream, err := a.api.Stream(a.life, p.Path("log")+"?"+query.Encode())
			if err == nil {
				last, err = copyLines(stream, last, func(text string) { write(status.ContainerID, text) })
				_ = stream.Close()
			}
			// The status of a held pod is not updated, so its dead container still seems to run.
			if err == nil && (status.State.Running == nil || now.Terminating()) {
				finished = status.ContainerID
			}
		}
		if process.Sleep(a.life, retryDelay) != nil {
			return
		}
	}
}

// copyLines writes the lines of a log without their timestamps. It begins after the time last, and returns the latest
// time that it has seen.
func copyLines(log io.Reader, last time.Time, write func(string)) (time.Time, error) {
	lines, caughtUp := bufio.NewReaderSize(log, 64<<10), false
	var batch strings.Builder
	for {
		line, err := lines.ReadString('\n')
		stamp, text, _ := strings.Cut(line, " ")
		// Lines without a timestamp are the kubelet's complaints, such as that a log has been removed.
		if at, bad := time.Parse(time.RFC3339Nano, stamp); bad == nil && (err == nil || err == io.EOF) {
			if caughtUp = caughtUp || at.After(last); caughtUp {
				batch.WriteString(strings.TrimSuffix(text, "\n") + "\n")
			}
			if at.After(last) {
				last = at
			}
		}
		if batch.Len() > 0 && (err != nil || lines.Buffered() == 0 || batch.Len() > 1<<20) {
			write(batch.String())
			batch.Reset()
		}
		if err == io.EOF {
			return last, nil
		} else if err != nil {
			return last, err
		}
	}
}

// operatorID stands in for a node in the events of the operator's pods.
const operatorID = "operator"

// An eventLog writes the events of the nodes' pods, and what coup did to these pods, to cluster.PodEventsLog.
type eventLog struct {
	dir string

	mu            sync.Mutex
	files         map[string]*logFiles   // by node
	nodes         map[string]string      // by the name of a pod
	early         []timedEvent           // the latest events of pods that belong to no node yet
	probeKills    map[string]time.Time   // the latest, by containerKey
	probeFailures map[string][]time.Time // the same for the warnings about liveness and startup probes
}

type timedEvent struct {
	kubeapi.Event
	at time.Time
}

const maxEarlyEvents = 200

func newEventLog(dir string) *eventLog {
	return &eventLog{dir: dir, files: map[string]*logFiles{}, nodes: map[string]string{},
		probeKills: map[string]time.Time{}, probeFailures: map[string][]time.Time{}}
}

func eventsPath(namespace string) string {
	return kubeapi.Path(namespace, "events") + "?fieldSelector=" + url.QueryEscape("involvedObject.kind=Pod")
}

// assign attributes the events of a pod to a node, including those that have just occurred.
func (l *eventLog) assign(p kubeapi.Pod, node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nodes[p.Name] = node
	early := l.early
	l.early = nil
	for _, e := range early {
		l.place(e)
	}
}

// add records an event at the time of its arrival, because its own time is in whole seconds of another clock.
func (l *eventLog) add(e kubeapi.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.place(timedEvent{e, time.Now()})
}

func (l *eventLog) place(e timedEvent) {
	about := e.InvolvedObject
	switch node := l.nodes[about.Name]; {
	case node == "":
		l.early = append(l.early[max(0, len(l.early)-maxEarlyEvents):], e)
	case e.Type == "Warning" || !strings.HasPrefix(about.FieldPath, "spec.ephemeralContainers{coup-"):
		_, container, _ := strings.Cut(strings.TrimSuffix(about.FieldPath, "}"), "{")
		switch key := containerKey(about.UID, container); {
		case e.Reason == "Killing" && strings.Contains(e.Message, " probe"):
			l.probeKills[key] = e.LastTimestamp
		case e.Reason == "Unhealthy" && restartingProbe.MatchString(e.Message):
			kept := l.probeFailures[key]
			l.probeFailures[key] = append(kept[max(0, len(kept)-maxProbeFailures):], e.LastTimestamp)
		}
		l.write(node, e.at, fmt.Sprintf("%s: %s: %s", about.Name, e.Reason, e.Message))
	}
}

// restartingProbe matches the warning about a probe whose failure leads to a restart. The kubelet puts a prefix before
// the message when it combines similar events.
var restartingProbe = regexp.MustCompile(`^(\(combined from similar events\): )?(Liveness|Startup) probe failed`)

func containerKey(podUID, container string) string { return podUID + "/" + container }

// record adds an event of coup's own.
func (l *eventLog) record(node, format string, arguments ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.write(node, time.Now(), fmt.Sprintf(format, arguments...))
}

func (l *eventLog) write(node string, at time.Time, text string) {
	if l.files[node] == nil {
		l.files[node] = newLogFiles(l.dir, node)
	}
	l.files[node].append(cluster.PodEventsLog, "",
		at.UTC().Format("2006-01-02T15:04:05.000Z ")+strings.Join(strings.Fields(text), " ")+"\n")
}

// takeProbeKill reports whether the kubelet has killed the instance of a container that exited for failing a probe. An
// event may arrive when the next instance already runs, so its time must lie within the life of this one. All these
// times are on the kubelet's clock.
func (l *eventLog) takeProbeKill(p kubeapi.Pod, container string, exit kubeapi.Termination) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	key := containerKey(p.UID, container)
	if at := l.probeKills[key]; !at.After(exit.StartedAt) || at.After(exit.FinishedAt) {
		return false
	}
	delete(l.probeKills, key)
	return true
}

// probeFailed reports whether the instance of a container that exited failed a probe within a time before its exit.
func (l *eventLog) probeFailed(p kubeapi.Pod, container string, exit kubeapi.Termination, within time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.probeFailures[containerKey(p.UID, container)], func(at time.Time) bool {
		return at.After(exit.StartedAt) && !at.After(exit.FinishedAt) && exit.FinishedAt.Sub(at) <= within
	})
}

func (l *eventLog) err() (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.files {
		err = cmp.Or(err, f.err())
	}
	return err
}
