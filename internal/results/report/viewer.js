const $ = id => document.getElementById(id), seconds = us => (us / 1e6).toFixed(3) + "s";

// unpack decodes the gzipped JSON in an element.
function unpack(id) {
  const bytes = Uint8Array.from(atob($(id).textContent.replaceAll("-", "+").replaceAll("_", "/")), c => c.charCodeAt(0));
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).json();
}

// element creates an element. Strings among its children stay text.
function element(tag, className, ...children) {
  const e = document.createElement(tag);
  e.className = className;
  e.append(...children);
  return e;
}

function describeOperation(o) {
  const end = o.took < 0 ? ", no response" : ` to ${seconds(o.from + o.took)}`;
  return `process ${o.client}${o.node && " at " + o.node}: ${o.f} ${o.key} ${o.value || (o.f == "read" && o.outcome == "ok" ? "nothing" : "")}: ${o.outcome}, from ${seconds(o.from)}${end}`;
}

// showCluster shows the nodes, their links and the actions at a time in nanoseconds.
function showCluster(trace, at) {
  const nodes = trace.Nodes ?? [];
  const stateOf = (states, node) => states?.findLast(s => s.Node == node && s.From <= at && at < s.To)?.Text;
  const active = (trace.Actions ?? []).filter(a => a.Begun <= at && at <= a.Cleared);
  function link(from, to) {
    if (from == to) return element("td", "");
    if (stateOf(trace.Down, from) || stateOf(trace.Down, to)) return element("td", "q", "–");
    const isIn = links => links?.some(l => l.From == from && l.To == to);
    const acting = active.filter(a => isIn(a.Links));
    if (acting.some(a => a.Severs && a.Proven && a.From <= at && at <= a.To)) return element("td", "cut", "✗");
    const unsteady = active.some(a => isIn(a.Caught) || isIn(a.LinksAtTimes));
    return acting.length || unsteady ? element("td", "cut", "~") : element("td", "", "✓");
  }
  function row(node) {
    const state = [stateOf(trace.Down, node) ?? stateOf(trace.Roles, node) ?? "not seen yet", stateOf(trace.Members, node)];
    return element("tr", "", element("th", "", node), ...nodes.map(to => link(node, to)), element("td", "", state.filter(Boolean).join(", ")));
  }
  $("reach").replaceChildren(element("tr", "", ...["", ...nodes, "state"].map(name => element("th", "", name))), ...nodes.map(row));
  showList("active", active.map(a => `${[a.Name, ...a.Nodes ?? []].join(" ")} since ${seconds(a.Begun / 1e3)}${a.Detail && ` (${a.Detail})`}`));
}

function showList(id, texts) {
  const most = 100, shown = texts.length ? texts.slice(0, most) : ["none"];
  if (texts.length > most) shown.push(`and ${texts.length - most} more`);
  $(id).replaceChildren(...shown.map(text => element("li", "", text)));
}

// showFlight lists the operations in flight at a time in microseconds. One without a response never ends.
function showFlight(ops, at) {
  const key = $("key").value, begun = ops.filter(o => o.from <= at && (!key || o.key == key));
  const open = begun.filter(o => o.took < 0).reverse();
  const rounding = 2;
  showList("flight", [...begun.filter(o => o.took >= 0 && at <= o.from + o.took + rounding), ...open].map(describeOperation));
}

// mountLogs makes the merged logs searchable. It returns a function that shows them around a time in nanoseconds.
function mountLogs(lines, select) {
  const page = 300, events = ["fault", "planned", "exit", "failure"], list = $("logs");
  const source = l => events.includes(l.Node) ? "events" : l.Node;
  const text = l => (l.File && `[${l.File}] `) + ($("raw").checked && l.Raw || l.Text);
  let found = lines, first = 0, selected = 0;
  for (const node of [...new Set(lines.map(source))].sort()) if (node != "events") $("source").add(new Option(node));
  function row(l, isNow) {
    const cells = [seconds(l.At / 1e3), l.Node + (l.Start > 1 ? "#" + l.Start : ""), text(l)];
    const e = element("div", source(l) == "events" ? l.Node : "", ...cells.map(cell => element("span", "", cell)));
    if (l.Start) e.children[1].title = `start ${l.Start} of ${l.Node}`;
    e.classList.toggle("record", !!l.Raw && !$("raw").checked);
    e.classList.toggle("now", isNow);
    e.onclick = () => { if (getSelection().isCollapsed) select(l.At); };
    return e;
  }
  function show(from) {
    const now = found.findLastIndex(l => l.At <= selected);
    first = Math.max(0, Math.min(from ?? now - page / 2, found.length - page));
    list.replaceChildren(...found.slice(first, first + page).map((l, i) => row(l, first + i == now)));
    list.scrollTop = (list.querySelector(".now")?.offsetTop ?? 0) - list.clientHeight * .7;
    $("earlier").disabled = first == 0;
    $("later").disabled = first + page >= found.length;
    $("matches").textContent = `${found.length} of ${lines.length} lines`;
  }
  $("raw").parentNode.hidden = !lines.some(l => l.Raw);
  $("search").oninput = $("source").onchange = $("raw").onchange = () => {
    const wanted = $("search").value.toLowerCase(), only = $("source").value;
    found = lines.filter(l => (!only || [only, "events"].includes(source(l))) && (text(l) + "\n" + (l.Raw ?? "")).toLowerCase().includes(wanted));
    show();
  };
  $("earlier").onclick = () => show(first - page);
  $("later").onclick = () => show(first + page);
  return at => {
    selected = at;
    show();
  };
}

// mountViewer makes the timeline interactive. It can be called again after the markup was replaced.
async function mountViewer() {
  const figure = $("timeline"), svg = figure?.querySelector("svg"), near = $("near");
  if (!svg) return;
  // The row labels stay fixed. The drawing next to them grows with the zoom, so the browser does the scrolling.
  const end = +svg.dataset.end, left = +svg.dataset.left, width = +svg.dataset.width, {width: all, height} = svg.viewBox.baseVal;
  const names = svg.cloneNode(true), hand = svg.querySelector("#hand"), marks = [...svg.querySelectorAll("text:not(.period text),circle")];
  names.querySelectorAll("#hand,#cursor,.broken,.period,title").forEach(e => e.remove());
  names.setAttribute("viewBox", `0 0 ${left} ${height}`); names.setAttribute("class", "names"); names.setAttribute("aria-hidden", "true");
  svg.setAttribute("viewBox", `${left} 0 ${all - left} ${height}`); svg.setAttribute("preserveAspectRatio", "none");
  figure.prepend(names); figure.classList.add("near"); $("tools").hidden = false;
  document.querySelectorAll(".look").forEach(a => a.hidden = false);
  document.querySelectorAll("[data-at]").forEach(a => a.onclick = () => {
    $("key").value = ops?.some(o => o.key == a.dataset.key) ? a.dataset.key : "";
    select(+a.dataset.at);
    draw();
  });
  let zoom = 1, scale = 1, ops, trace, showLogs, selected, visible;
  const time = x => (x + figure.scrollLeft) / scale / zoom / width * end; // the time at a pixel offset from the labels, in ms
  const shown = () => figure.clientWidth - left * scale;
  const unstretch = e => {
    const x = +(e.getAttribute("x") ?? e.getAttribute("cx"));
    e.setAttribute("transform", `translate(${x * (1 - 1 / zoom)} 0) scale(${1 / zoom} 1)`);
  };
  function size(to, keep = shown() / 2) {
    const at = time(keep), most = Math.max(1, end / 20);
    zoom = Math.min(Math.max(to, 1), most); scale = Math.max(figure.clientWidth, 600) / all;
    names.style.cssText = `width:${left * scale}px;height:${height * scale}px`;
    svg.style.cssText = `width:${(all - left) * scale * zoom}px;height:${height * scale}px`;
    marks.forEach(unstretch);
    figure.scrollLeft = at / end * width * zoom * scale - keep;
    draw();
  }
  // The axis has ticks at round times within the visible range.
  const axis = svg.querySelector("#axis"), whole = axis.innerHTML;
  function mark() {
    names.querySelector("#axis").style.display = zoom == 1 ? "" : "none"; // the labels' copy shows half of the first tick
    if (zoom == 1) { if (axis.dataset.near) { axis.innerHTML = whole; delete axis.dataset.near; } return; }
    const y = +axis.dataset.y, from = time(0), to = time(shown()), least = (to - from) / 8, unit = 10 ** Math.floor(Math.log10(least));
    const step = unit * [1, 2, 5, 10].find(n => n * unit >= least), digits = Math.max(0, 3 - Math.floor(Math.log10(step)));
    let all = "";
    for (let at = Math.ceil(from / step) * step; at <= Math.min(to, end); at += step) {
      const x = left + at / end * width;
      all += `<path class="axis" d="M${x} ${y}v4"/><text class="m q" x="${x}" y="${y + 15}">${(at / 1e3).toFixed(digits)}s</text>`;
    }
    axis.innerHTML = all; axis.dataset.near = 1;
    axis.querySelectorAll("text").forEach(unstretch);
  }
  // A label stays in the visible part of its bar, if it fits there.
  const periods = [...svg.querySelectorAll(".period")].map(g => ({bar: g.querySelector("rect"), text: g.querySelector("text")}));
  function label() {
    const edge = left + time(0) / end * width;
    for (const {bar, text} of periods) {
      const x = Math.max(bar.x.baseVal.value, edge), room = (bar.x.baseVal.value + bar.width.baseVal.value - x) * zoom;
      if (text.toggleAttribute("hidden", room < 5.6 * text.textContent.length + 4)) continue;
      text.setAttribute("x", x + 3 / zoom);
      unstretch(text);
    }
  }
  function select(at) { // in ns
    if (!trace) return;
    selected = at;
    $("at").value = (at / 1e9).toFixed(3);
    $("cursor").setAttribute("d", `M${left + at / 1e6 / end * width} 0V${height - 22}`);
    if (at / 1e6 < time(0) || at / 1e6 > time(shown())) figure.scrollLeft = at / 1e6 / end * width * zoom * scale - shown() / 2;
    showCluster(trace, at);
    showFlight(ops ?? [], at / 1e3);
    showLogs(at);
  }
  const range = () => $("range").textContent = zoom > 1 ? `${seconds(time(0) * 1e3)} to ${seconds(time(shown()) * 1e3)}` : "";
  function look(from, to) { // in ms
    size(end / Math.max(to - from, 20) * shown() / width / scale);
    figure.scrollLeft = from / end * width * zoom * scale;
    visible = [from, to];
    draw();
  }
  // Show the part that the URL fragment names: a range such as #t=4.2-5.1, a time, or an element.
  function follow() {
    const range = /^#t=([\d.]+)(?:-([\d.]+))?$/.exec(location.hash);
    if (range) {
      const at = range[1] * 1e3;
      range[2] ? look(at, range[2] * 1e3) : look(at - 250, at + 250);
      if (!range[2]) select(at * 1e6);
      figure.scrollIntoView({block: "nearest"});
    } else if (location.hash) { const part = document.getElementById(location.hash.slice(1)); part?.closest("details")?.setAttribute("open", ""); part?.scrollIntoView(); }
    else { // Without a fragment, open on the first failure: from its suspect to its symptom, with the operations on its key.
      const failure = document.querySelector("[data-moment]"), moment = failure?.dataset.moment.split("-");
      const key = failure?.querySelector("[data-key]")?.dataset.key;
      if (ops?.some(o => o.key == key)) { $("key").value = key; select(selected); }
      if (moment) look(moment[0] * 1e3, Math.min(moment[1] * 1e3, end));
    }
  }
  window.onhashchange = follow;
  window.onresize = () => zoom > 1 && visible ? look(...visible) : size(zoom);
  let later;
  figure.onscroll = () => { draw(); range(); clearTimeout(later); later = setTimeout(() => {
    visible = [time(0), time(shown())];
    if (zoom > 1) history.replaceState(null, "", `#t=${(time(0) / 1e3).toFixed(3)}-${(time(shown()) / 1e3).toFixed(3)}`);
  }, 300); };
  figure.onwheel = e => { if (e.ctrlKey || e.metaKey) { e.preventDefault(); size(zoom * 1.2 ** (-e.deltaY / 40), e.clientX - figure.getBoundingClientRect().left - left * scale); } };
  figure.onkeydown = e => { const by = {"+": 2, "=": 2, "-": .5, "0": 0}[e.key]; if (by != null && !e.ctrlKey) { e.preventDefault(); size(by * zoom); } };
  let drag, dragged;
  figure.onpointerdown = e => { if (e.pointerType == "mouse" && e.button == 0) drag = {x: e.clientX, at: figure.scrollLeft}; };
  window.onpointermove = e => { if (drag) figure.scrollLeft = drag.at - (e.clientX - drag.x); };
  window.onpointerup = e => {
    dragged = drag && Math.abs(e.clientX - drag.x) > 3;
    drag = null;
  };
  const selectAtPointer = e => { if (!dragged) select(time(e.clientX - figure.getBoundingClientRect().left - left * scale) * 1e6); };
  svg.onclick = selectAtPointer;
  $("in").onclick = () => size(zoom * 2); $("out").onclick = () => size(zoom / 2);
  $("all").onclick = () => { size(1); history.replaceState(null, "", location.pathname); };
  svg.querySelectorAll(".broken").forEach(g => {
    g.onclick = () => location.hash = "#" + g.dataset.reason;
    g.onkeydown = e => { if (e.key == "Enter") g.onclick(); };
  });
  svg.onmousemove = e => {
    const at = time(e.clientX - figure.getBoundingClientRect().left - left * scale), x = left + at / end * width, text = hand.querySelector("text");
    hand.toggleAttribute("hidden", at < 0 || at > end);
    hand.querySelector("path").setAttribute("d", `M${x} 0V${height}`);
    text.textContent = (at / 1e3).toFixed(zoom > 20 ? 4 : 2) + "s";
    text.setAttribute("x", x + (at / end > .9 ? -46 : 4) / zoom); unstretch(text);
  };
  svg.onmouseleave = () => hand.setAttribute("hidden", "");

  // When zoomed in far enough, each operation is drawn, with one row per client.
  async function load() {
    const all = await unpack("ops");
    let at = 0;
    ops = all.begun.map((since, i) => ({from: at += since, took: all.took[i], client: all.client[i], f: all.names[all.f[i]], key: all.names[all.key[i]],
      node: all.names[all.node[i]], outcome: ["ok", "fail", "info"][all.outcome[i]], value: all.value[i]}));
    $("key").hidden = false; $("key").oninput = () => { draw(); select(selected); };
    draw();
  }
  const canvas = near.querySelector("canvas"), said = near.querySelector("output"), most = 4000;
  let drawn = [];
  function draw() {
    mark();
    label();
    if (!ops) return;
    const from = time(0) * 1e3, to = time(shown()) * 1e3, key = $("key").value;
    const some = ops.filter(o => o.from < to && (o.took < 0 ? o.from > from - 1e6 && (key || o.from > from || to - from < 1e6) : o.from + o.took > from) && (!key || o.key == key));
    near.hidden = some.length > most || !key && zoom == 1 && ops.length > most / 4;
    if (near.hidden) return;
    const clients = [...new Set(some.map(o => o.client))].sort((a, b) => a - b), row = Math.min(14, 8000 / clients.length), dots = devicePixelRatio, gutter = left * scale;
    const wide = shown(), high = Math.max(clients.length * row, row), c = canvas.getContext("2d"), style = getComputedStyle(document.documentElement);
    canvas.style.cssText = `width:${gutter + wide}px;height:${high}px`; canvas.width = (gutter + wide) * dots; canvas.height = high * dots; c.scale(dots, dots);
    drawn = some.map(o => {
      const x = gutter + (o.from - from) / (to - from) * wide, w = o.took < 0 ? gutter + wide - x : Math.max(o.took / (to - from) * wide, 1.5), y = clients.indexOf(o.client) * row;
      c.fillStyle = style.getPropertyValue("--" + o.outcome); c.globalAlpha = o.took < 0 ? .35 : 1; c.fillRect(x, y + 1, w, row - 2); c.globalAlpha = 1;
      if (w > 60 && row > 10) { c.fillStyle = style.getPropertyValue(o.outcome == "ok" ? "--paper" : "--ink"); c.font = "10px system-ui"; c.fillText(`${o.f} ${o.key} ${o.value}`.slice(0, Math.min(w, x + w - gutter) / 6), Math.max(x, gutter) + 3, y + row - 4); }
      return {o, x, w, y, row};
    });
    c.clearRect(0, 0, gutter, high);
    c.fillStyle = style.getPropertyValue("--ink");
    c.font = "11px system-ui";
    clients.forEach((client, i) => c.fillText(`process ${client}`, 4, (i + 1) * row - 3));
    said.textContent = `${some.length} operations of ${clients.length} client processes, from ${seconds(from)} to ${seconds(to)}`;
  }
  canvas.onpointermove = canvas.onpointerdown = e => {
    const hit = drawn.findLast(d => e.offsetX >= d.x && e.offsetX <= d.x + d.w && e.offsetY >= d.y && e.offsetY <= d.y + d.row);
    if (hit) said.textContent = describeOperation(hit.o);
  };
  canvas.onclick = selectAtPointer;
  size(1);
  if ($("ops") && window.DecompressionStream) await load();
  if ($("trace") && window.DecompressionStream) {
    trace = await unpack("trace");
    $("moment").hidden = false;
    showLogs = mountLogs(trace.Lines ?? [], select);
    $("at").onchange = () => select($("at").value * 1e9);
    select(trace.Selected);
  }
  follow();
}
