package txn

import (
	"cmp"
	"fmt"
	"html"
	"slices"
	"strings"
	"time"

	"coup/internal/format"
)

func clock(at time.Duration) string { return fmt.Sprintf("%.3f s", at.Seconds()) }

// version formats the result of a read.
func (h *History) version(op operation) string {
	k := &h.keys[op.key()]
	switch {
	case op.arg < 0:
		return h.list(h.odd[-1-op.arg].held)
	case k.list:
		return h.list(k.order[:op.arg])
	case op.arg == 0:
		return "nothing"
	}
	return h.elements.name(op.arg - 1)
}

// list formats a list for display. It shows only the tail of a long list.
func (h *History) list(held []int32) string {
	const most = 6
	var names []string
	if len(held) > most {
		names = append(names, fmt.Sprintf("… %d more …", len(held)-most+1))
		held = held[len(held)-most+1:]
	}
	for _, element := range held {
		names = append(names, h.elements.name(element))
	}
	return "[" + strings.Join(names, " ") + "]"
}

// describeTransaction describes a transaction's process, node, index and times.
func (h *History) describeTransaction(txn int32) string {
	t := &h.txns[txn]
	text := fmt.Sprintf("process %d", t.process)
	if node := h.nodes.texts[t.node]; node != "" {
		text += " through " + node
	}
	text += fmt.Sprintf(", index %d", t.index)
	if t.outcome == acknowledged || t.outcome == refused {
		return fmt.Sprintf("%s, %s to %s", text, clock(t.begin), clock(t.end))
	}
	return fmt.Sprintf("%s, from %s, with no response", text, clock(t.begin))
}

// did describes a transaction's micro-operations.
func (h *History) did(txn int32) string {
	const most = 12
	var all []string
	from, _ := slices.BinarySearchFunc(h.scans, txn, func(s scan, txn int32) int { return cmp.Compare(s.txn, txn) })
	for ; from < len(h.scans) && h.scans[from].txn == txn; from++ {
		all = append(all, "scan "+shown(h.scans[from].text+`"`)+"…")
	}
	for _, op := range h.of(txn) {
		if op.missed() {
			continue
		}
		if len(all) == most {
			all = append(all, "…")
			break
		}
		k := &h.keys[op.key()]
		name := shown(k.name)
		switch {
		case op.kind() == appends:
			all = append(all, fmt.Sprintf("append %s to %s", h.elements.name(op.arg), name))
		case op.kind() == writes:
			all = append(all, fmt.Sprintf("write %s = %s", name, h.elements.name(op.arg)))
		case h.txns[txn].outcome != acknowledged:
			all = append(all, "read "+name)
		default:
			all = append(all, fmt.Sprintf("read %s = %s", name, h.version(op)))
		}
	}
	text := strings.Join(all, ", ")
	if h.txns[txn].outcome == refused {
		text += "; it failed"
	}
	return text
}

// describe returns one line per transaction, numbered from T1, and then their statements.
func (h *History) describe(txns ...int32) []string {
	return append(h.summarize(txns), h.statements(txns)...)
}

// statements returns the SQL of the transactions that a description includes, as far as it was recorded.
func (h *History) statements(txns []int32) (lines []string) {
	for i, txn := range txns {
		if sql := h.sql[txn]; sql != "" && !omitted(i, len(txns)) {
			lines = append(lines, fmt.Sprintf("The statements of T%d:", i+1))
			for line := range strings.Lines(sql) {
				lines = append(lines, "  "+strings.TrimSuffix(line, "\n"))
			}
		}
	}
	return lines
}

func (h *History) summarize(txns []int32) (lines []string) {
	for i, txn := range txns {
		lines = append(lines, fmt.Sprintf("T%d, %s: %s.", i+1, h.describeTransaction(txn), h.did(txn)))
	}
	return lines
}

func (h *History) describeLostUpdate(a, b int32, op operation, found int32) (string, []string) {
	op.arg = found
	return fmt.Sprintf("Two transactions read %s = %s, and both replaced it.", shown(h.keys[op.key()].name),
		h.version(op)), h.describe(a, b)
}

// describeIncompatibleReads describes two reads of a list of which neither is a prefix of the other.
func (h *History) describeIncompatibleReads(txn int32, op operation) (string, []string) {
	k, odd := &h.keys[op.key()], h.odd[-1-op.arg]
	other := txn
	for i := range h.txns {
		for _, o := range h.of(int32(i)) {
			if h.txns[i].outcome == acknowledged && o.kind() == reads && o.key() == op.key() && o.arg > odd.at {
				other = int32(i)
			}
		}
		if other != txn {
			break
		}
	}
	lines := h.describe(txn)
	if other != txn {
		lines = h.describe(other, txn)
	}
	return fmt.Sprintf("Two reads of %s have incompatible orders: one found %s, another %s.", shown(k.name), h.list(k.order),
		h.list(odd.held)), lines
}

// maxDescribed is how many transactions of a cycle are described. For a longer cycle, these are the first few and the
// last few.
const maxDescribed = 6

// omitted reports whether transaction i of a cycle of n is omitted from the description.
func omitted(i, n int) bool { return n > maxDescribed && i >= maxDescribed/2 && i < n-maxDescribed/2 }

// explainCycle explains a cycle and draws it.
func (g *graph) explainCycle(cycle []step) (anomaly Anomaly) {
	var order []int32
	number := func(txn int32) int {
		if !slices.Contains(order, txn) {
			order = append(order, txn)
		}
		return slices.Index(order, txn) + 1
	}
	for _, s := range cycle {
		number(s.txn)
	}
	anomaly.Circle = len(order)
	anomaly.Text = fmt.Sprintf(
		"%d transactions contradict each other, since each would have to come before the next, and the last before the first.",
		anomaly.Circle)
	var reasons []string
	for i, s := range cycle {
		if next := cycle[(i+1)%len(cycle)].txn; !omitted(i, len(cycle)) {
			reasons = append(reasons, fmt.Sprintf("T%d came before T%d: %s", number(s.txn), number(next),
				g.because(s, next, number)))
		}
	}
	for i, line := range g.h.summarize(order) {
		if !omitted(i, anomaly.Circle) {
			anomaly.Story = append(anomaly.Story, line)
		} else if !omitted(i+1, anomaly.Circle) {
			anomaly.Story = append(anomaly.Story, fmt.Sprintf("… %d more …", anomaly.Circle-maxDescribed))
		}
	}
	for i, reason := range reasons {
		if i == len(reasons)-1 {
			reason = "But " + reason
		}
		anomaly.Story = append(anomaly.Story, reason+".")
	}
	anomaly.Story = append(anomaly.Story, g.h.statements(order)...)
	// The drawing cannot show a transaction that occurs twice, or a witness outside the cycle.
	if len(order) == len(cycle) && len(reasons) == len(cycle) {
		anomaly.Drawing = g.h.drawCycle(order, reasons)
	}
	return anomaly
}

// because explains why a transaction precedes the next one.
func (g *graph) because(s step, next int32, number func(txn int32) int) string {
	h, a, b := g.h, number(s.txn), number(next)
	switch s.why {
	case process:
		return fmt.Sprintf("process %d ran them in that order", h.txns[next].process)
	case later:
		return fmt.Sprintf("T%d had ended at %s, and T%d began at %s", a, clock(h.txns[s.txn].end), b,
			clock(h.txns[next].begin))
	case inferred:
		for _, p := range g.pairs {
			if p.from == s.txn && p.to == next {
				return fmt.Sprintf("both wrote %s, so one had seen the other, and T%d had not seen T%d",
					shown(h.keys[p.key].name), a, b)
			}
		}
		for _, f := range g.followers {
			if e := &h.elements.all[f.later]; f.why == virtual && e.writer == next && g.wroteLast(f.version) == s.txn {
				return g.shows(f, number)
			}
		}
	case wroteInSession, wroteInTime:
		for _, f := range g.followers {
			if e := &h.elements.all[f.later]; e.writer == next && g.wroteLast(f.version) == s.txn {
				return fmt.Sprintf("T%d's write to %s was observed before T%d's write", a, shown(h.keys[e.key].name), b) +
					h.citeObservers(f)
			}
		}
	}
	key, element := h.link(s, next)
	if key < 0 {
		return "one depends on the other"
	}
	name, value := shown(h.keys[key].name), h.elements.name(element)
	switch s.why {
	case ww, unsure:
		return fmt.Sprintf("T%d wrote %s to %s after the write of T%d", b, value, name, a) + h.citeReader(key, element)
	case wr:
		return fmt.Sprintf("T%d read %s in %s, which T%d wrote", b, value, name, a)
	}
	if s.why == phantom {
		return fmt.Sprintf("a scan of T%d did not find %s, where T%d wrote %s", a, name, b, value)
	}
	if s.why == update {
		return fmt.Sprintf("T%d read %s without %s, which T%d wrote, and overwrote the version that it had read", a, name, value, b)
	}
	if s.order != anybody {
		for _, op := range h.of(s.txn) {
			for _, f := range g.followers {
				if op.kind() == reads && f.version == op.arg-1 && f.why != virtual && h.elements.all[f.later].writer == next &&
					h.elements.all[f.later].key == op.key() {
					return fmt.Sprintf("T%d read an older version of %s than %s, which T%d wrote", a,
						shown(h.keys[op.key()].name), h.elements.name(f.later), b) + h.citeObservers(f)
				}
			}
		}
		return fmt.Sprintf("T%d read an older version of %s than %s, which T%d wrote", a, name, value, b)
	}
	for _, op := range h.of(s.txn) {
		f := follower{version: op.arg - 1, later: element, why: virtual}
		if at, found := slices.BinarySearchFunc(g.followers, f, follower.compare); found && op.kind() == reads {
			return fmt.Sprintf("T%d read an older version of %s than %s: %s", a, name, value, g.shows(g.followers[at], number))
		}
	}
	return fmt.Sprintf("T%d read %s without %s, which T%d wrote", a, name, value, b)
}

// citeReader returns a clause that names a read that shows where an element stands in a list. That read includes the
// element or, if no read does, all elements that any read includes. The clause is empty if there is no such read.
func (h *History) citeReader(key, element int32) string {
	length := h.elements.all[element].place + 1
	if length == 0 {
		length = int32(len(h.keys[key].order))
	}
	for i, t := range h.txns {
		for _, op := range h.of(int32(i)) {
			if t.outcome == acknowledged && op.kind() == reads && op.key() == key && op.arg >= max(1, length) {
				return fmt.Sprintf(", as the read by process %d (index %d) shows", t.process, t.index)
			}
		}
	}
	return ""
}

// citeObservers returns a clause that names the two transactions from which a version order was derived: one that
// wrote or read the earlier version, and one that wrote or read the later version afterward.
func (h *History) citeObservers(f follower) string {
	earliest := make(map[int]int32) // the first to complete with the earlier version; by process for a session order
	group := func(txn int32) int {
		if f.why == inSession {
			return h.txns[txn].process
		}
		return 0
	}
	has := func(txn, version int32) bool {
		t := &h.txns[txn]
		return t.outcome.committed() && slices.ContainsFunc(h.of(txn), func(op operation) bool {
			return op.key() == h.elements.all[version].key &&
				(op.kind() != reads && op.arg == version || op.kind() == reads && t.outcome == acknowledged && op.arg == version+1)
		})
	}
	for txn := range int32(len(h.txns)) {
		if first, known := earliest[group(txn)]; has(txn, f.version) && (!known || h.end(txn) < h.end(first)) {
			earliest[group(txn)] = txn
		}
	}
	for txn := range int32(len(h.txns)) {
		first, known := earliest[group(txn)]
		if known && has(txn, f.later) && (f.why == inSession && first < txn || h.end(first) < h.txns[txn].begin) {
			return fmt.Sprintf(": process %d saw %s (index %d), and then process %d saw %s (index %d)",
				h.txns[first].process, h.elements.name(f.version), h.txns[first].index,
				h.txns[txn].process, h.elements.name(f.later), h.txns[txn].index)
		}
	}
	return ""
}

// shows explains the evidence for an inferred version order.
func (g *graph) shows(f follower, number func(txn int32) int) string {
	h := g.h
	by, witness, wrote := h.elements.all[f.later].writer, f.witness, h.elements.all[f.version].writer
	name := shown(h.keys[h.elements.all[f.later].key].name)
	older, later := h.elements.name(f.version), h.elements.name(f.later)
	if witness == by {
		return fmt.Sprintf("T%d had seen T%d, which wrote %s = %s, and wrote %s", number(by), number(wrote), name, older, later)
	}
	return fmt.Sprintf("T%d had seen T%d, which wrote %s = %s, and read %s", number(witness), number(wrote), name, older, later)
}

// link returns the key and the element that cause the dependency from s to next, or -1, -1.
func (h *History) link(s step, next int32) (key, element int32) {
	switch s.why {
	case wr:
		for _, op := range h.of(next) {
			k := &h.keys[op.key()]
			if op.kind() != reads || op.arg <= 0 || !k.checked() {
				continue
			}
			if k.register {
				if h.elements.all[op.arg-1].writer == s.txn {
					return op.key(), op.arg - 1
				}
				continue
			}
			for _, element := range slices.Backward(k.order[:op.arg]) {
				if h.elements.all[element].writer == s.txn {
					return op.key(), element
				}
			}
		}
	case ww, unsure:
		for _, op := range h.of(next) {
			k := &h.keys[op.key()]
			if op.kind() != appends || !k.checked() {
				continue
			}
			place := h.elements.all[op.arg].place
			if place < 0 {
				place = int32(len(k.order))
			}
			if h.writerBefore(k, place, outcome.committed) == s.txn || h.writerBefore(k, place, outcome.acknowledged) == s.txn {
				return op.key(), op.arg
			}
		}
	case rw, phantom, update:
		for _, op := range h.of(s.txn) {
			k := &h.keys[op.key()]
			if op.kind() != reads || op.arg < 0 || !k.checked() || s.why != update && op.missed() != (s.why == phantom) {
				continue
			}
			for _, other := range h.of(next) {
				if other.kind() == reads || other.key() != op.key() {
					continue
				}
				e := &h.elements.all[other.arg]
				if k.register && (op.arg != other.arg+1) || k.list && (e.place < 0 || e.place >= op.arg) {
					return op.key(), other.arg
				}
			}
		}
	}
	return -1, -1
}

// The dimensions of a drawing, in pixels. Transactions are stacked as boxes that span their start and end times. An
// arrow between two boxes gives the reason why the upper one comes first, and the edge that closes the cycle leads back
// to the top.
const (
	drawnWidth = 900
	drawnLeft  = 60
	drawnRow   = 86
	drawnBox   = 46
)

// drawCycle draws a cycle as a self-contained SVG. because holds the reason for the edge that leaves each transaction.
func (h *History) drawCycle(order []int32, because []string) string {
	var times []time.Duration // only their order matters for the layout
	for _, txn := range order {
		times = append(times, h.txns[txn].begin, h.end(txn))
	}
	slices.Sort(times)
	times = slices.Compact(times)
	across := func(at time.Duration) int {
		place, _ := slices.BinarySearchFunc(times, at, cmp.Compare[time.Duration])
		return drawnLeft + place*(drawnWidth-drawnLeft-20)/max(1, len(times)-1)
	}
	var b strings.Builder
	height := len(order)*drawnRow + 20
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d" height="%[2]d" role="img">
<title>%d transactions that contradict each other</title>
<style>
svg{--paper:#fff;--ink:#1d2733;--box:#e3edf7;--own:#0b5394;--wrong:#c8322b;background:var(--paper)}
@media(prefers-color-scheme:dark){svg{--paper:#12171d;--ink:#dfe6ee;--box:#1f2f40;--own:#7db8f0;--wrong:#ff6b61}}
text{font:12px system-ui,sans-serif;fill:var(--ink)}.t{font-weight:600}rect{fill:var(--box);stroke:var(--own)}
path{fill:none;stroke:var(--own);stroke-width:2}.w path,path.w{stroke:var(--wrong)}text.w{fill:var(--wrong)}
</style>
`, drawnWidth, height, len(order))
	for i, txn := range order {
		top := 10 + i*drawnRow
		from, to := across(h.txns[txn].begin), across(h.end(txn))
		fmt.Fprintf(&b, `<rect x="%d" y="%d" width="%d" height="%d" rx="4"/>`+"\n", from, top, max(8, to-from), drawnBox)
		fmt.Fprintf(&b, `<text class="t" x="%d" y="%d">T%d, %s</text><text x="%[1]d" y="%[5]d">%s</text>`+"\n",
			drawnLeft+8, top+18, i+1, html.EscapeString(h.describeTransaction(txn)), top+36,
			html.EscapeString(format.Shorten(h.did(txn), 130)))
		below := top + drawnBox
		if i+1 < len(order) {
			fmt.Fprintf(&b, `<path d="M%d %dv%dm-4 -6l4 6l4 -6"/><text x="%d" y="%d">%s</text>`+"\n",
				drawnLeft+20, below, drawnRow-drawnBox, drawnLeft+34, below+24, html.EscapeString(because[i]))
			continue
		}
		fmt.Fprintf(&b, `<path class="w" d="M%d %dv14H20V%dH%dm-6 -4l6 4l-6 4"/><text class="w" x="%d" y="%d">%s</text>`+"\n",
			drawnLeft+20, below, 10+drawnBox/2, drawnLeft-2, drawnLeft+34, below+24, html.EscapeString("but "+because[i]))
	}
	b.WriteString("</svg>\n")
	return b.String()
}
