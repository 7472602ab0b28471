// The page of a node. It asks the admin API of the node that served it, and nothing else. All text
// goes into the page as text, never as HTML, because much of it comes from registries and peers.

const sources = {
  disk: "on disk before", zone: "from this zone", other_zone: "from other zones", origin: "from the registry",
};
const letters = { d: "disk", z: "zone", o: "other_zone", r: "origin" }; // of the map of pieces
const rowsAtFirst = 20;

// Elements.

const byId = (id) => document.getElementById(id);

// plain replaces invisible characters, which could turn the direction of the text around, and cuts
// text that would take all the room.
const plain = (text) => String(text).replace(/^(.{500}).+/su, "$1…").replace(/(?![\n\t])[\p{Cc}\p{Cf}]/gu, "\ufffd");

// element makes an element. Children are elements or text.
function element(tag, attributes = {}, ...children) {
  const e = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name === "onclick") e.addEventListener("click", value);
    else if (value !== undefined && value !== false) e.setAttribute(name, value);
  }
  e.append(...children.filter((c) => c !== undefined && c !== "").map((c) => (c instanceof Node ? c : plain(c))));
  return e;
}

let pressed; // what the pointer is pressed on
document.addEventListener("pointerdown", (event) => { pressed = event.target; });
for (const end of ["pointerup", "pointercancel"]) document.addEventListener(end, () => { pressed = undefined; });

// show replaces the children of an element, but not while somebody presses or selects one. If a button
// has the focus, the new one with the same data-key gets it, or the one in its place.
function show(id, children) {
  const e = byId(id), selection = getSelection(), buttons = () => [...e.querySelectorAll("[data-key]")];
  if (e.contains(pressed) || (!selection.isCollapsed && e.contains(selection.anchorNode))) return;
  const focused = document.activeElement, place = buttons().indexOf(focused);
  e.replaceChildren(...children);
  if (place < 0) return;
  const now = buttons();
  (now.find((b) => b.dataset.key === focused.dataset.key) || now[Math.min(place, now.length - 1)])?.focus({ preventScroll: true });
}

function tiles(id, list) {
  show(id, list.map(([name, value, more, kind]) =>
    element("div", {}, element("dt", {}, name), element("dd", { class: kind }, value, more ? element("small", {}, ` ${more}`) : ""))));
}

const cell = (text, kind) => element("td", { class: kind }, text);
const headOf = (...titles) => element("tr", {}, ...titles.map((t) => element("th", { class: numbers.has(t) ? "number" : undefined }, t)));
const numbers = new Set(["Took", "Size", "Nodes", "Seeds", "Gone", "Round trip", "Done", "Served", "Entered", "From registries", "Saved", "Entered in 30 days", "Saved in 30 days"]);
const whole = new Set(); // tables that show all their rows

// table shows the first rows of a table, and a button for the others. Each cell knows the title of its
// column, because a phone shows a row as a block of lines.
function table(id, head, rows, none) {
  const shown = whole.has(id) ? rows : rows.slice(0, rowsAtFirst);
  for (const row of shown) [...row.children].forEach((c, i) => { c.dataset.title = head.children[i].textContent; });
  const more = rows.length > shown.length && element("tr", {}, element("td", { colspan: head.children.length },
    element("button", { "data-key": "all", onclick: () => { whole.add(id); table(id, head, rows, none); } }, `Show all ${rows.length}`)));
  show(id, rows.length ? [head, ...shown, ...(more ? [more] : [])] : [element("tr", {}, cell(none, "soft"))]);
}

// Numbers.

function bytes(n) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let i = 0;
  for (; n >= 1024 && i < units.length - 1; i++) n /= 1024;
  return `${i && n < 100 ? n.toFixed(1) : Math.round(n)} ${units[i]}`;
}

function duration(seconds) {
  if (seconds < 90) return `${Math.round(seconds)} s`;
  if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
  if (seconds < 129600) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86400)} days`;
}

const ago = (time) => duration(Math.max(0, (Date.now() - Date.parse(time)) / 1000));
const percent = (share) => `${share > 0.99 && share < 1 ? (100 * share).toFixed(1) : Math.round(100 * share)} %`;
const milliseconds = (ms) => (ms ? `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms` : "–");
const count = (n, what) => `${n} ${what}${n === 1 ? "" : "s"}`;
const sum = (list) => list.reduce((a, b) => a + b, 0);
const median = (list) => [...list].sort((a, b) => a - b)[Math.floor(list.length / 2)];

// Requests.

const silent = "The node does not answer.";

/**
 * Whether the page may have the admin token. Without a certificate, the next request may go to any
 * program that has taken the port, and that program's pages can read what this one has stored.
 * @type {boolean}
 */
const takesToken = location.protocol === "https:";
if (!takesToken) sessionStorage.removeItem("token");

/** @type {string} */
const tokenAdvice = takesToken
  ? "This needs the admin token: it is in DATA-DIR/admin.token, or in the file of --admin-token-file."
  : "This needs the admin token: run sudo meshd page, and open the link that it prints.";

async function ask(path, method = "GET", body) {
  const headers = {}, token = sessionStorage.getItem("token");
  if (token) headers.Authorization = `Bearer ${token}`;
  if (body) headers["Content-Type"] = "application/json";
  let answer, text;
  try {
    answer = await fetch(path, { method, headers, body: body && JSON.stringify(body) });
    text = await answer.text();
  } catch { throw new Error(silent); }
  if (method === "GET") document.body.classList.toggle("locked", answer.status === 401);
  if (!answer.ok) {
    let why = text;
    try { why = JSON.parse(text).error; } catch { /* no JSON */ }
    throw new Error(answer.status === 401 ? tokenAdvice : why);
  }
  return text ? JSON.parse(text) : undefined;
}

const errors = new Map(); // by what was asked

function report(what, error) {
  if (error) errors.set(what, error.message);
  else errors.delete(what);
  const text = plain([...new Set(errors.values())].join(" "));
  const p = byId("error");
  p.hidden = !text;
  if (p.textContent !== text) p.textContent = text;
}

const reloads = [];

// every runs refresh now and then again after each pause, while the page is visible.
function every(seconds, what, refresh) {
  let running = false, again = false, retry;
  const run = async () => {
    again = running;
    if (running || document.hidden) return;
    running = true;
    clearTimeout(retry);
    try { await refresh(); report(what); } catch (error) {
      report(what, error);
      if (error.message.startsWith(silent)) retry = setTimeout(run, 2000);
    }
    running = false;
    if (again) run();
  };
  run();
  setInterval(() => running || run(), 1000 * seconds);
  document.addEventListener("visibilitychange", run);
  reloads.push(run);
  return run;
}

// Problems: what doctor finds on this node, failed pulls, and nodes that need attention.

let checks; // undefined until doctor has answered
let failures = ""; // which pulls failed on this node
let troubled = []; // list items about nodes

async function refreshChecks() {
  checks = await ask("/v1/doctor");
  drawProblems();
}

function drawProblems() {
  const line = (c) => element("li", {}, element("strong", { class: { fail: "bad", warn: "warn" }[c.level] }, c.what), `: ${c.found}`, c.do ? element("div", {}, c.do) : "");
  const of = (level) => (checks || []).filter((c) => c.level === level && !(failures && c.what === "pulls"));
  const failed = failures ? [element("li", {}, element("strong", { class: "bad" }, "pulls"), `: ${failures}`, element("div", {}, element("a", { href: "#past" }, "Show them")))] : [];
  const wrong = [...failed, ...of("fail").map(line), ...troubled, ...of("warn").map(line)], rest = [...of("skip"), ...of("ok")];
  byId("count").textContent = wrong.length || "";
  show("wrong", wrong.length ? wrong : [element("li", { class: "soft" }, checks ? "None found." : "Checking…")]);
  byId("passed").textContent = `${count(of("ok").length, "check")} of this node passed`;
  show("doctor", rest.map((c) => element("li", {}, `${c.level === "skip" ? "skipped: " : ""}${c.what}: ${c.found}`)));
}

// about makes list items for nodes with the same trouble, and one for those that are too many.
function about(list, kind, word, text) {
  const items = list.slice(0, 5).map((n) => element("li", {}, element("strong", { class: kind }, `${n.seed ? "seed " : ""}${n.name}`), n.name === n.address ? "" : ` ${n.address}`, ` in ${n.zone}: ${text(n)}`));
  if (list.length > 5) items.push(element("li", {}, element("button", { "data-key": word, onclick: () => find(word) }, `All ${list.length} such nodes`)));
  return items;
}

// Pulls.

let arriving = 0; // layers, when last asked

async function refreshPulls() {
  const { pulls, history, trouble } = await ask("/v1/pulls");
  if (pulls.length < arriving) reloadCache();
  const underWay = pulls.length || arriving || past.some((p) => p.result === "running");
  if (underWay || trouble !== failures) reloadPast();
  if (trouble !== failures) {
    failures = trouble || "";
    drawProblems();
  }
  arriving = pulls.length;
  const total = { disk: 0, zone: 0, other_zone: 0, origin: 0 };
  for (const s of history) for (const source in total) total[source] += s.bytes_in[source];
  const clients = sum(history.map((s) => s.client_bytes)), spared = Math.max(0, clients - total.origin);
  tiles("totals", [
    ["Layers arriving", pulls.length, pulls.length ? `at ${bytes(sum(pulls.map((p) => p.rate)))}/s` : ""],
    ["Sent to clients here", bytes(clients), "in the last hour"],
    ["Spared the registry", bytes(spared), clients ? percent(spared / clients) : ""],
    ["Sent to other nodes", bytes(sum(history.map((s) => s.bytes_out))), "in the last hour"],
  ]);
  const cards = pulls.slice(0, rowsAtFirst).map(pullCard);
  if (pulls.length > cards.length) cards.push(element("li", {}, `and ${pulls.length - cards.length} more`));
  show("arriving", cards.length ? cards : [element("li", { class: "soft" }, "Nothing is arriving. A pull on this host appears here at once.")]);
  for (const canvas of document.querySelectorAll("canvas")) drawPieces(canvas);
  drawHistory(history, total);
}

// sourcesOf says how many bytes came from where, with the colours of the pieces and the chart.
const sourcesOf = (bytesIn) => Object.keys(sources).filter((s) => bytesIn[s]).map((s) => element("span", { class: "source" }, element("i", { class: s }), `${bytes(bytesIn[s])} ${sources[s]}`));

function pullCard(p) {
  const left = p.rate && p.size > 0 ? (p.size - p.have) / p.rate : 0;
  return element("li", {},
    element("div", { class: "row" },
      element("span", {}, element("strong", {}, p.image || p.url || (p.private ? "a private image" : "an image")), element("span", { class: "soft" }, p.digest && ` layer ${p.digest.slice(7, 19)}`)),
      element("span", {}, p.size < 0 ? `${bytes(p.spooled || p.have)}, size not known yet` : `${percent(p.share)} of ${bytes(p.size)}`,
        p.rate ? `, ${bytes(p.rate)}/s, ${duration(left)} left` : "", p.streamed ? ", not stored" : "")),
    element("canvas", { role: "img", "aria-label": `${percent(p.share)} of the pieces`, "data-map": p.map, width: Math.min(p.map.length || 1, 1200), height: 1 }),
    element("div", { class: "soft" }, ...sourcesOf(p.bytes_in)));
}

// drawPieces draws one pixel for each piece, or for as many as fit.
function drawPieces(canvas) {
  const map = canvas.dataset.map, context = canvas.getContext("2d"), style = getComputedStyle(document.documentElement);
  for (let x = 0; x < canvas.width; x++) {
    const source = letters[map[Math.floor((x * map.length) / canvas.width)]];
    if (!source) continue;
    context.fillStyle = style.getPropertyValue(`--${source}`);
    context.fillRect(x, 0, 1, 1);
  }
}

function drawHistory(history, total) {
  const minutes = Array.from({ length: 60 }, () => ({ disk: 0, zone: 0, other_zone: 0, origin: 0 }));
  const now = Date.now(), svg = (tag, attributes) => {
    const e = document.createElementNS("http://www.w3.org/2000/svg", tag);
    for (const [k, v] of Object.entries(attributes)) e.setAttribute(k, v);
    return e;
  };
  for (const s of history) {
    const minute = minutes[59 - Math.floor((now - Date.parse(s.start)) / 60000)];
    if (minute) for (const source in minute) minute[source] += s.bytes_in[source];
  }
  const most = Math.max(...minutes.map((m) => sum(Object.values(m)))), bars = [];
  minutes.forEach((m, i) => {
    let y = 136;
    for (const source in m) {
      const height = (130 * m[source]) / most;
      if (!height) continue;
      y -= height;
      const bar = svg("rect", { x: 10 * i + 1, y, width: 8, height, class: source }), title = svg("title", {});
      title.textContent = `${59 - i} min ago: ${bytes(m[source])} ${sources[source]}`;
      bar.append(title);
      bars.push(bar);
    }
  });
  show("history", bars);
  const text = sourcesOf(total);
  byId("history").setAttribute("aria-label", `Bytes in each minute: ${text.map((e) => e.textContent).join(", ") || "none"}`);
  const all = element("div", {}, `${bytes(sum(Object.values(total)))}, for clients here and for other nodes. Each bar is a minute, the highest is ${bytes(most)}.`);
  show("history-text", text.length ? [all, ...text] : ["Nothing."]);
}

// Earlier pulls.

let past = []; // as the API describes them

async function refreshPast() {
  past = await ask("/v1/pulls/past");
  drawPast();
}

function drawPast() {
  const waits = { zone: "this zone", other_zone: "other zones", origin: "the registry", peers: "peers (not delivered)", queue: "queue", "": "missing data" };
  const bad = (p) => ["failed", "refused", "bypassed"].includes(p.result);
  const unchecked = (p) => `${p.result === "ok" ? "" : `${p.result}, `}unchecked${p.record_age_seconds ? ` (record ${duration(p.record_age_seconds)} old)` : ""}`;
  table("past", headOf("Image", "Result", "Started", "Took", "Client got", "Waited for"), past.filter((p) => bad(p) || !byId("only-failed").checked).map((p) => element("tr", {},
    cell(p.image, "text name"),
    cell(`${p.unchecked ? unchecked(p) : p.result}${p.slow ? ", slow" : ""}${p.cause ? `: ${p.cause}` : ""}`, bad(p) ? "text name bad" : p.slow || p.unchecked ? "text warn" : "text"),
    cell(`${ago(p.started)} ago`), cell(p.seconds < 1 ? "< 1 s" : duration(p.seconds), "number"),
    element("td", { class: "text" }, ...sourcesOf(p.bytes_in)),
    element("td", { class: "text" }, ...(p.waited || []).map((w) => element("div", {}, `${w.host || waits[w.source]}${w.source === "no_answer" ? " (no answer)" : ""}: ${duration(w.seconds)}`))))), "None.");
}

// Nodes.

let peers = [], self; // as the API describes them
let fleet = new Map(); // what each host says about itself, by peer id
let lost = []; // hosts that should be members and are none

async function refreshFleet() {
  const { day, month, hosts, kept = [], zone_bytes: zoneBytes = [], incomplete_zones: incomplete } = await ask("/v1/fleet");
  fleet = new Map(hosts.map((h) => [h.peer_id, h]));
  lost = hosts.filter((h) => h.lost);
  const silent = hosts.filter((h) => h.silent && !h.lost);
  tiles("fleet", [
    ["Pulled in 24 hours", bytes(day.pulled), `${bytes(month.pulled)} in 30 days`],
    ["Read from registries", bytes(day.origin), `${bytes(month.origin)} in 30 days`],
    ["Failed pulls in 24 hours", day.failed, `of ${day.pulls}, ${day.slow} slow`, day.failed ? "warn" : undefined],
    ...(silent.length ? [["Did not answer", silent.length, silent.slice(0, 3).map((h) => `${h.host || h.peer_id.slice(-8)} ${h.silent}`).join(", ")]] : []),
    ...(incomplete ? [["Zones that may have more hosts", incomplete.length, incomplete.slice(0, 3).join(", "), "warn"]] : []),
  ]);
  drawZoneBytes(zoneBytes);
  drawKept(kept, hosts);
  reloadNodes();
}

/**
 * @typedef {{served: number, entered: number, origin: number}} Saving
 * @typedef {{zone: string, hosts: number, incomplete: boolean, day: Saving, month: Saving}} ZoneBytes
 */

/**
 * savedText rounds down, so that 100 % means that nothing has entered.
 * @param {Saving} saving
 * @returns {string}
 */
function savedText({ served, entered }) {
  if (served <= 0) return "–";
  if (entered >= served) return "none";
  return `${Math.floor(100 * (served - entered) / served)} %`;
}

/**
 * drawZoneBytes shows the bytes that entered each zone, and the share that meshd saved there.
 * @param {ZoneBytes[]} zones
 * @returns {void}
 */
function drawZoneBytes(zones) {
  const head = headOf("Zone", "Served", "Entered", "From registries", "Saved", "Entered in 30 days", "Saved in 30 days");
  table("zone-bytes", head, zones.map((z) => {
    /** @type {(n: number) => HTMLElement} */
    const size = (n) => cell(`${z.incomplete ? "≥ " : ""}${bytes(n)}`, "number");
    /** @type {(saving: Saving) => HTMLElement} */
    const saved = (saving) => cell(z.incomplete ? "unknown" : savedText(saving), "number");
    const name = element("td", { class: "text" }, z.zone || "–");
    if (z.incomplete) name.append(element("div", { class: "soft" }, "not all hosts answered"));
    else if (z.hosts === 0) name.append(element("div", { class: "soft" }, "former zone"));
    return element("tr", {}, name, size(z.day.served), size(z.day.entered), size(z.day.origin), saved(z.day), size(z.month.entered), saved(z.month));
  }), "None.");
}

// drawKept shows on how many hosts each kept image is ready, and why it fails on others.
function drawKept(kept, hosts) {
  const failures = ({ id }) => hosts.flatMap((h) => (h.kept || []).filter((k) => k.id === id && k.state === "failed").map((k) => `${h.host || h.peer_id.slice(-8)}: ${k.reason || "failed"}`));
  table("kept", headOf("Image", "Ready", "State"), kept.map((k) => element("tr", {},
    cell(k.image, "text name"), cell(`${k.ready} of ${count(k.hosts, "host")}`),
    cell([...failures(k).slice(0, 3), k.failed > 3 && `and ${k.failed - 3} more`, k.fetched && `not unpacked on ${k.fetched}`].filter(Boolean).join("; "), k.failed ? "text name bad" : "text name"))),
  "None. meshd preheat IMAGE --keep makes hosts keep one, those that join later too.");
}

let nodes = []; // for the table
let avoided = new Map(); // why this node asks a peer for nothing, by peer id
let order = { column: "state", down: false };

async function refreshNodes() {
  const missed = self?.lost;
  [self, peers] = await Promise.all([ask("/v1/status"), ask("/v1/peers?gone=true")]);
  if (missed !== undefined && missed !== self.lost) reloadFleet();
  byId("host").textContent = plain(`meshd on ${self.host || location.host}`);
  document.title = plain(`${self.host || location.host} – meshd`);
  byId("node").textContent = plain(`zone ${self.zone}${self.seed ? ", seed" : ""}, up ${duration(self.uptime_seconds)}`);
  avoided = new Map((self.quarantined || []).map((q) => [q.peer, q.why]));
  const { bytes: used, capacity, pinned } = self.store;
  byId("disk").textContent = `${bytes(used)}${capacity ? ` of ${bytes(capacity)}` : ""} on disk${pinned ? `, ${bytes(pinned)} pinned` : ""}`;

  const present = new Set(peers.filter((p) => !p.gone).map((p) => p.data_addr)); // a host that lost its data comes back with another id
  const speeds = Map.groupBy(peers.filter((p) => p.speed && !p.gone), (p) => p.zone);
  const usual = new Map([...speeds].map(([zone, list]) => [zone, median(list.map((p) => p.speed))]));
  nodes = peers.filter((p) => !p.gone || !present.has(p.data_addr)).map((p) => describe(p, usual.get(p.zone)));
  const listed = new Set(peers.map((p) => p.peer_id)); // a restart empties the list of those that are gone
  nodes.push(...lost.filter((h) => !listed.has(h.peer_id)).map((h) => describe({ ...h, gone: true })));
  nodes.push({ name: "this node", address: hostOf(self.addrs[0]), zone: self.zone, seed: self.seed, state: "this node", rank: 5, speed: 0, rtt: 0, version: self.version });

  const here = nodes.filter((n) => !n.gone), gone = nodes.filter((n) => n.gone), deadSeeds = gone.filter((n) => n.seed);
  const versions = [...Map.groupBy(here, (n) => n.version)].sort((a, b) => b[1].length - a[1].length);
  tiles("mesh-totals", [
    ["Nodes", here.length, `with ${count(here.filter((n) => n.seed).length, "seed")}`],
    ["Gone", gone.length, deadSeeds.length ? `with ${count(deadSeeds.length, "seed")}` : "", deadSeeds.length ? "bad" : undefined],
    [versions.length > 1 ? "Versions" : "Version", versions.slice(0, 3).map(([v, list]) => (versions.length > 1 ? `${list.length} × ${v}` : v)).join(", "), versions.length > 3 ? `and ${versions.length - 3} more` : ""],
  ]);
  troubled = [
    ...about(nodes.filter((n) => n.lost), "bad", "last seen", (n) => `${n.state}. If it is gone for good: meshd fleet --forget ${n.id}`),
    ...about(nodes.filter((n) => n.trouble), "warn", "in trouble", (n) => n.trouble),
    ...about(nodes.filter((n) => n.slow), "warn", "slow", (n) => `slow, it sends ${bytes(n.speed)}/s. Usual in its zone: ${bytes(usual.get(n.zone))}/s.`),
    ...about(nodes.filter((n) => n.why), "warn", "avoided", (n) => `this node requests no pieces from it for a while, because of ${n.why}.`),
  ];
  drawProblems();
  drawZones();
  drawNodes();
}

// hostOf returns the address without its port: of HOST:PORT, or of /ip4/HOST/tcp/PORT.
const hostOf = (address) => (address || "").replace(/^\/[^/]*\/([^/]*).*/, "$1").replace(/:\d+$/, "");

// describe prepares a peer for the table. usual is the speed that is usual in its zone.
function describe(p, usual) {
  const why = p.gone ? undefined : avoided.get(p.peer_id), slow = !p.gone && !why && p.speed > 0 && 8 * p.speed < usual;
  const address = hostOf(p.data_addr || (p.addrs || [])[0]), trouble = p.gone ? "" : (fleet.get(p.peer_id)?.trouble || []).join("; ");
  const missing = p.gone && fleet.get(p.peer_id)?.lost ? fleet.get(p.peer_id).silent : "";
  const state = missing ? missing : p.gone ? `gone for ${ago(p.last_seen)}` : trouble ? "in trouble" : why ? "avoided" : slow ? "slow" : p.connected ? "connected" : `known${p.last_seen ? `, seen ${ago(p.last_seen)} ago` : ""}`;
  const rank = p.gone ? (p.seed || missing ? 0 : 2) : trouble || why || slow ? 1 : p.connected ? 4 : 3;
  return {
    name: p.host || address || p.peer_id.slice(-8), address, zone: p.zone, seed: p.seed, state, rank, trouble, why, slow, gone: Boolean(p.gone), lost: Boolean(missing), id: p.host || p.peer_id,
    speed: (!p.gone && p.speed) || 0, rtt: p.rtt_ms, estimated: p.rtt_estimated, version: p.version || "–",
  };
}

function drawZones() {
  const zones = [...Map.groupBy(nodes, (n) => n.zone)].sort(([a], [b]) => a.localeCompare(b, undefined, { numeric: true }));
  table("zones", headOf("Zone", "Nodes", "Seeds", "Gone", "Round trip"), zones.map(([zone, list]) => {
    const here = list.filter((n) => !n.gone), gone = list.length - here.length, rtts = here.map((n) => n.rtt).filter(Boolean);
    return element("tr", {}, element("td", {}, element("button", { "data-key": zone, title: "List the nodes of this zone", onclick: () => find(zone) }, zone)),
      cell(here.length, "number"), cell(here.filter((n) => n.seed).length, "number"), cell(gone || "–", gone ? "number bad" : "number"), cell(milliseconds(median(rtts)), "number"));
  }));
  byId("distances").hidden = self.zones.length < 2;
  const to = self.zones.length > 12 ? self.zones.filter((z) => z.zone === self.zone) : self.zones;
  show("distances-table", [
    element("tr", {}, element("th"), ...to.map((z) => element("th", { class: "number" }, z.zone))),
    ...self.zones.map((z) => element("tr", {}, element("th", {}, z.zone), ...to.map((t) => cell(milliseconds((z.zone_rtt_ms || {})[t.zone]), "number")))),
  ]);
}

const columns = { name: "Node", state: "State", zone: "Zone", speed: "Sends", rtt: "Round trip", version: "Version" };

function drawNodes() {
  const words = byId("find").value.toLowerCase().split(/\s+/).filter(Boolean);
  const found = nodes.filter((n) => {
    const text = `${n.name} ${n.address} ${n.zone} ${n.seed ? "seed" : ""} ${n.state} ${n.version}`.toLowerCase();
    return words.every((w) => text.includes(w));
  });
  const key = order.column === "state" ? "rank" : order.column, way = order.down ? -1 : 1;
  const compare = (a, b) => (typeof a === "number" ? (!a - !b) || way * (a - b) : way * String(a).localeCompare(String(b), undefined, { numeric: true })); // what is not known comes last
  found.sort((a, b) => (key === "rank" ? way * (a.rank - b.rank) : compare(a[key], b[key])) || a.name.localeCompare(b.name, undefined, { numeric: true }) || a.address.localeCompare(b.address, undefined, { numeric: true }));
  const sort = (column) => () => { order = { column, down: order.column === column ? !order.down : column === "rtt" }; drawNodes(); };
  const head = element("tr", {}, ...Object.entries(columns).map(([column, title]) => element("th",
    { class: column === "rtt" || column === "speed" ? "number" : undefined, "aria-sort": order.column === column ? (order.down ? "descending" : "ascending") : undefined },
    element("button", { "data-key": column, onclick: sort(column) }, title))));
  table("nodes", head, found.map((n) => element("tr", {},
    element("td", { class: "text" }, n.name, n.seed ? element("b", {}, " seed") : "", n.name === n.address ? "" : element("div", { class: "soft" }, n.address)),
    cell(n.state, n.gone ? "bad" : n.rank === 1 ? "warn" : undefined), cell(n.zone, "text"),
    cell(n.speed ? `${bytes(n.speed)}/s` : "–", "number"), cell(`${n.estimated ? "~" : ""}${milliseconds(n.rtt)}`, "number"), cell(n.version, "text"))), "No such node.");
}

function find(text) {
  byId("find").value = text;
  drawNodes();
  byId("find").focus();
}

// Images and preheats.

let cache; // as the API describes it

async function refreshCache() {
  cache = await ask("/v1/cache?blobs=false");
  drawCache();
}

function drawCache() {
  if (!cache) return;
  const { images, files, unnamed } = cache, words = byId("find-image").value.toLowerCase().split(/\s+/).filter(Boolean);
  const why = { pin: "pinned", preheat: "preheated", pull: "pulled", digest: "pulled by digest" };
  const remove = (image) => element("button", { class: "change", "data-key": image,
    onclick: () => change("DELETE", `/v1/cache?image=${encodeURIComponent(image)}`, undefined, reloadCache, `Remove ${image} from the disk of this node?`) }, "Remove");
  const list = [
    ...images.map((i) => [i.bytes, i.image, i.missing ? `${i.blobs - i.missing} of ${i.blobs} blobs` : "complete", `${why[i.source] || i.source}${i.private ? ", private" : ""}`, remove(i.image)]),
    ...(files || []).filter((f) => f.url).map((f) => [f.bytes, f.url, f.bytes < f.size ? `${percent(f.bytes / f.size)}` : "complete", "file", ""]),
  ].filter((row) => words.every((w) => row[1].toLowerCase().includes(w))).sort((a, b) => b[0] - a[0]);
  const rows = list.map(([size, name, parts, reason, button]) => element("tr", {}, element("td", { class: "text name" }, element("button", { class: "link", "data-key": `find ${name}`, title: "Search for this name", onclick: () => { byId("find-image").value = name; drawCache(); } }, name)), cell(bytes(size), "number"), cell(parts), cell(reason), cell(button)));
  const hidden = (files || []).filter((f) => !f.url), size = unnamed.bytes + sum(hidden.map((f) => f.bytes));
  if (size && !words.length) rows.push(element("tr", {}, cell("Without a name, or with one that needs the token", "text name soft"), cell(bytes(size), "number"), cell(count(unnamed.blobs + hidden.length, "blob")), element("td", { colspan: 2 })));
  table("cache", headOf("Image", "Size", "Here", "Why", ""), rows, words.length ? "Not on this node." : "No images yet.");
}

// findHosts asks all hosts how much of an image they have.
async function findHosts(name) {
  if (!name) return;
  show("rollout", [element("p", { class: "soft" }, "Asking all hosts…")]);
  try {
    const { image, zones, hosts } = await ask(`/v1/fleet?image=${encodeURIComponent(name)}`);
    const some = hosts.filter((h) => h.image?.bytes && h.image.blobs < image.blobs);
    show("rollout", [
      element("p", {}, `${image.complete} of ${count(hosts.length, "host")} have all of ${image.name}, ${image.partial} have a part: ${zones.map((z) => `${z.complete} of ${z.hosts} in ${z.name}`).join(", ")}.`),
      ...(some.length ? [element("p", {}, `On its way: ${some.slice(0, 10).map((h) => `${h.host} ${percent(h.image.bytes / image.bytes)}`).join(", ")}${some.length > 10 ? `, and ${some.length - 10} more` : ""}.`)] : []),
    ]);
  } catch (error) { show("rollout", [element("p", { class: "bad" }, error.message)]); }
}

async function refreshPreheats() {
  const jobs = await ask("/v1/preheats");
  const where = { all: "every node", seeds: "every seed", seed: "one seed", here: "this node" };
  table("preheats", headOf("Image", "Done", "State", "To", ""), jobs.map((j) => element("tr", {},
    cell(j.image, "text name"), cell(j.total ? percent(j.bytes / j.total) : "–", "number"),
    cell(j.reason ? `${j.state}: ${j.reason}` : `${j.state}, ${ago(j.updated_at)} ago`, j.reason ? "text name bad" : undefined), cell(where[j.scope] || j.scope),
    cell(/queued|running/.test(j.state) ? element("button", { class: "change", "data-key": j.id, onclick: () => change("DELETE", `/v1/preheats/${encodeURIComponent(j.id)}`, undefined, reloadPreheats, `Cancel the preheat of ${j.image}?`) }, "Cancel") : ""))),
  "None. A preheat brings an image to nodes before they need it.");
}

// change sends a request that changes something, after the user has agreed to the question, and shows
// the result.
async function change(method, path, body, then, question) {
  if (question && !confirm(plain(question))) return;
  try { await ask(path, method, body); report("change"); } catch (error) { report("change", error); }
  then();
}

// The token.

async function refreshAccess() {
  const { change } = await ask("/v1/access");
  document.body.classList.toggle("trusted", change);
  if (change || !sessionStorage.getItem("token")) return;
  sessionStorage.removeItem("token");
  throw new Error("This is not the admin token of this node.");
}

function useToken(token) {
  if (token) sessionStorage.setItem("token", token);
  else sessionStorage.removeItem("token");
  byId("token").value = "";
  for (const reload of reloads) reload();
}

// Start.

byId("read-only").hidden = takesToken;
byId("login").hidden = !takesToken;
byId("forget").hidden = !takesToken;

every(300, "access", refreshAccess);
const reloadPast = every(60, "past", refreshPast);
const reloadNodes = every(5, "nodes", refreshNodes);
const reloadFleet = every(300, "fleet", refreshFleet);
const reloadCache = every(20, "cache", refreshCache);
every(2, "pulls", refreshPulls);
const reloadPreheats = every(5, "preheats", refreshPreheats);
const reloadChecks = every(60, "checks", refreshChecks);

byId("check").addEventListener("click", reloadChecks);
byId("find").addEventListener("input", drawNodes);
byId("find-image").addEventListener("input", drawCache);
byId("only-failed").addEventListener("change", drawPast);
byId("search").addEventListener("submit", (event) => {
  event.preventDefault();
  findHosts(byId("find-image").value.trim());
});
byId("forget").addEventListener("click", () => useToken(""));
byId("login").addEventListener("submit", (event) => {
  event.preventDefault();
  useToken(byId("token").value.trim());
});
byId("preheat").addEventListener("submit", (event) => {
  event.preventDefault();
  change("POST", "/v1/preheats", { image: byId("image").value.trim(), scope: byId("scope").value }, reloadPreheats);
});
