// Polls the node's overview and draws it. Addresses are relative, because dfs console serves the page below a prefix.
import { drawCharts } from "./charts.js";
import { advice, badge, bytes, count, duration, el, icon, moment, replace, seconds, sentence, svg } from "./text.js";

/** @import * as api from "../overview" */
/** @import { Child, Tone } from "./text.js" */

const pollMillis = 2000;
const requestMillis = 5000;
const staleMillis = 15000; // an older verdict is withdrawn, and older figures are marked
const highPercent = 90; // a fuller bar changes its colour
const rowsFolded = 6;

/** @type {{overview: api.Overview | null, receivedAt: number, failure: string, unfolded: Set<string>}} */
const state = { overview: null, receivedAt: 0, failure: "", unfolded: new Set() };
const find = (/** @type {string} */ selector) => /** @type {Element} */ (document.querySelector(selector));

/** @type {Record<api.Status["verdict"] | "critical", [Tone, string]>} */
const verdicts = {
  healthy: ["good", "Healthy"],
  degraded: ["warn", "Degraded"],
  critical: ["bad", "Critical"],
  down: ["bad", "Down"],
};
/** @type {Partial<Record<string, Tone>>} */
const nodeTones = { up: "good", behind: "warn", detached: "warn", moved: "warn", locked: "warn", outside: "unknown" };
/** @type {Partial<Record<string, Tone>>} */
const diskTones = { ok: "good", full: "warn", draining: "warn", locked: "warn", drained: "unknown" };
/** @type {Partial<Record<string, Tone>>} */
const protectionTones = { yes: "good", no: "warn" };
/** @type {Partial<Record<string, Tone>>} */
const directoryTones = { "encrypted, unlocked": "good", encrypted: "good", "encrypted, locked": "warn", "not encrypted": "warn" };
/** @type {Partial<Record<string, string>>} */
const unlockModes = {
  peers: "Members unlock each other.",
  manual: "After a power cut, one member needs dfs unlock.",
};

/** held is the snapshots' part of used. @param {number} used @param {number} total @param {string} label */
function meter(used, total, label, { held = 0, full = false } = {}) {
  const percent = (/** @type {number} */ n) => total ? Math.min(100, (100 * n) / total) : 0;
  const kind = full || percent(used) >= highPercent ? "meter high" : "meter";
  return svg("svg", { class: kind, role: "img", "aria-label": `${label}: ${Math.round(percent(used))}% used` },
    svg("rect", { width: `${used ? Math.max(percent(used), 1).toFixed(1) : 0}%`, height: "100%" }),
    held > 0 && svg("rect", { class: "held", x: `${percent(used - held)}%`, width: `${percent(held)}%`, height: "100%" }));
}

/**
 * @param {api.Part<api.Status>} [part]
 * @returns {{tone: Tone, title: string, cause: string, next?: string, warnings?: api.Warning[], space?: api.Status}}
 */
function judge(part) {
  const s = part?.data;
  if (state.failure || !s || part.age_ms > staleMillis) {
    const why = state.failure || part?.error || "waiting for the nodes to reply";
    const last = s ? ` The figures below are stale. The last verdict was: ${s.verdict}.` : "";
    const hasLostNode = state.failure && state.overview?.node && s?.other_members;
    const next = hasLostNode ? `for the console of the other nodes, run dfs console -c ${s.other_members}` : "";
    return { tone: "unknown", title: "Unknown", cause: `${why}.${last}`, next };
  }
  let [tone, title] = verdicts[s.critical ? "critical" : s.verdict];
  if (s.verdict === "down" && s.nodes.some((n) => n.state === "locked")) title = "Locked";
  const warnings = s.warnings ?? [];
  if (s.full) title += tone === "good" ? ", but full" : " and full";
  else if (tone === "good" && warnings.length) title += `, with ${count(warnings.length, "warning")}`;
  if (tone === "good" && (s.full || warnings.length)) tone = "warn";
  const notes = [...(s.shortages ?? []).filter((short) => short.next !== s.next), ...warnings];
  return { tone, title, cause: `${s.cause}.`, next: s.next, warnings: notes, space: s };
}

/** @param {api.Part<api.Status>} [part] */
function drawVerdict(part) {
  const { tone, title, cause, next, warnings = [], space } = judge(part);
  const step = (/** @type {string=} */ text) => text && el("p.next", "Next: ", advice(text));
  document.title = `${title} · dfs`;
  find("#verdict").className = tone;
  document.body.classList.toggle("stale", tone === "unknown");
  if (!find("#verdict").hasChildNodes()) {
    find("#verdict").append(el("div.sign"), el("div.words"), el("div.space"));
    find("#verdict .space").setAttribute("aria-live", "off");
  }
  replace(find("#verdict .sign"), icon(tone));
  replace(find("#verdict .words"), el("h1", title), el("p", sentence(cause)), step(next),
    warnings.map((w) => el("div.warning", el("p", icon("warn"), sentence(w.cause)), step(w.next))));
  replace(find("#verdict .space"), space && drawSpace(space));
}

/** @param {api.Pool} pool */
function redundancy({ copies, parity, saved_bytes = 0 }) {
  return [parity ? `Parity ${parity}` : `${copies} copies`, saved_bytes > 0 && ` · saves ${bytes(saved_bytes)} on the disks`];
}

/** @param {api.Pool["work"]} work */
function pending({ heal_bytes, convert_bytes = 0, move_bytes, rebalance_bytes, free_bytes }) {
  const jobs = { heal: heal_bytes, convert: convert_bytes, move: move_bytes, rebalance: rebalance_bytes, free: free_bytes };
  return Object.entries(jobs).map(([job, left]) => left > 0 && ` · ${bytes(left)} to ${job}`);
}

/** @param {api.Pool["work"]} work */
function drawWaits({ heal_waits, convert_waits, move_waits, free_waits }) {
  const jobs = { Healing: heal_waits, Converting: convert_waits, Moving: move_waits, Freeing: free_waits };
  return Object.entries(jobs).map(([job, reason]) => reason && el("small", `${job} waits: ${reason}.`));
}

/** @param {api.Status} status */
function drawSpace({ space, full, snapshots, pool }) {
  if (!space) return empty("The space is not known yet.");
  const held = Math.min(snapshots?.held_bytes ?? 0, space.used_bytes);
  /** @param {number} series @param {number} size @param {string} name */
  const share = (series, size, name) => el("span", el(`i.key.series${series}`), el("b", bytes(size)), ` ${name}`);
  return [
    el("p", el("b", bytes(space.used_bytes)), ` of ${bytes(space.size_bytes)} used`),
    meter(space.used_bytes, space.size_bytes, "Space", { held, full }),
    el("p.legend", snapshots && [share(0, space.used_bytes - held, "files"), share(1, held, "snapshots")],
      el("span", el("b", bytes(space.available_bytes)), " available", pool && " for large files")),
    pool && [el("small", redundancy(pool), pending(pool.work)), drawWaits(pool.work)],
    pool?.standby && el("small", `Standby: ${pool.standby}`),
    !state.overview?.folders && el("small", advice("To see the largest folders, run dfs du as an admin."))];
}

/** @param {api.Part<api.Folder[]>} part */
function drawFolders({ data, age_ms, error }) {
  const row = (/** @type {api.Folder} */ f) => [el("span.name", f.path), bytes(f.bytes), bytes(f.held_bytes)];
  const age = age_ms < 6e4 ? "in the last minute" : `${duration(Math.floor(age_ms / 6e4) * 6e10)} ago`;
  return [
    data?.length === 0 && empty("There are no folders."),
    !!data?.length && folded("folders", data, (shown) => table(["Folder", ">Size", ">Snapshots"], shown.map(row))),
    error && el("p", badge("warn", "The count has failed"), " ", error),
    empty(data || error ? `${data ? `Counted ${age}. ` : ""}A reload counts again, at most once a minute.` : "Counting…")];
}

/** @param {api.Status} status */
function drawProtection({ protection, checks, pool }) {
  if (!protection) return unreported();
  const row = (/** @type {api.Protection} */ l) => el("li",
    el("b", sentence(l.title)), badge(protectionTones[l.state] ?? "unknown", l.state),
    el("p", l.fact && `${sentence(l.fact)}. `, l.command && [l.state === "yes" ? "Undo: " : "Run: ", el("code", l.command)]));
  const last = (/** @type {string=} */ time) => time ? moment(time) : "none yet";
  const { store_scrub, pool_scrub, fsck } = checks;
  return [el("ul.rows", protection.map(row)),
    el("p.muted", `Last full scrub of the store: ${last(store_scrub)}`, pool && ` · of the pool: ${last(pool_scrub)}`,
      fsck && [` · Last fsck: ${last(fsck.ended)}`, fsck.ended && `, ${count(fsck.problems ?? 0, "problem")}`])];
}

const diskTone = (/** @type {api.Disk} */ d) => d.slow || d.waiting ? "warn" : diskTones[d.state] ?? "bad";
const slowState = (/** @type {api.Disk} */ d) => d.state === "ok" ? "slow" : `${d.state}, slow`;
const diskState = (/** @type {api.Disk} */ d) => d.waiting ? "waiting" : d.slow ? slowState(d) : d.state;

/** @param {api.Disk} d */
function drawDisk(d) {
  return el(`li.disk.${diskTone(d)}`,
    el("div.title", el("b.name", d.path || d.id), badge(diskTone(d), diskState(d))),
    meter(d.used_bytes, d.size_bytes, "Pool disk"),
    el("small", el("span", d.size_bytes ? `${bytes(d.used_bytes)} of ${bytes(d.size_bytes)}` : "size unknown"),
      d.path && el("span", d.id)),
    d.problem && el("p.muted.reason", d.problem));
}

/** @param {api.Node} n @param {api.Pool | null} pool */
function drawNode(n, pool) {
  const tone = nodeTones[n.state] ?? "bad";
  const frame = tone === "good" && n.disks?.some((d) => diskTone(d) === "bad") ? "warn" : tone;
  const fact = (/** @type {string} */ name, /** @type {string} */ value) => el("div", el("dt", name), el("dd", value));
  const role = [n.role, n.replies && !n.voter && "no vote"].filter(Boolean).join(", ");
  return el(`li.card.node.${frame}`,
    el("div.title", el("h3", n.id || "?"), role && el(n.role === "leader" ? "span.role.leader" : "span.role", role),
      badge(tone, n.state)),
    el("p.muted", n.address, n.version && n.version !== "unknown" && ` · ${n.version}`),
    n.replies && [
      el("dl", fact("Lag", n.lag === null ? "unknown" : count(n.lag, "entry", "entries")),
        fact(pool ? "Store" : "Stored", bytes(n.used_bytes)), fact("Disk free", bytes(n.free_bytes))),
      meter(n.used_bytes, n.used_bytes + n.free_bytes, "Disk")],
    !n.replies && n.role !== "storage" && n.state !== "locked" && el("p.absent", "No reply: lag and space are unknown."),
    n.error && el("p.muted.reason", n.error),
    pool && (n.disks ? el("ul.disks", n.disks.map(drawDisk)) : el("p.muted.disks", "No pool disks.")));
}

/**
 * folded draws the first rows of a list, and a button for the rest.
 * @template Row @param {string} id @param {Row[]} rows @param {(shown: Row[]) => Child} wrap
 */
function folded(id, rows, wrap) {
  const open = state.unfolded.has(id);
  return [wrap(open ? rows : rows.slice(0, rowsFolded)),
    rows.length > rowsFolded && el("button", open ? "Show fewer" : `Show ${rows.length - rowsFolded} more`)];
}

/** A heading that begins with ">" is that of a column of numbers. @param {string[]} headings @param {Child[][]} rows */
function table(headings, rows) {
  /** @param {string} tag @param {number} i @param {Child} content */
  const cell = (tag, i, content) => {
    const element = el(headings[i].startsWith(">") ? `${tag}.number` : tag, content);
    element.dataset.label = headings[i].replace(">", "");
    return element;
  };
  return el("table", el("thead", el("tr", headings.map((h, i) => cell("th", i, h.replace(">", ""))))),
    el("tbody", rows.map((row) => el("tr", row.map((content, i) => cell("td", i, content))))));
}

const empty = (/** @type {string} */ text) => el("p.muted", text);
const unreported = () => empty("Unknown: no leader has reported it.");

/** @param {api.Client} s */
function sessionBadge(s) {
  if (s.state === "absent") return badge("asleep", `absent for ${seconds((s.absent_ns ?? 0) / 1e6)}`);
  return badge(s.state === "active" ? "good" : "warn", s.state);
}

/** @param {api.Sessions} sessions */
function drawSessions({ total, absent, rows }) {
  if (!total) return empty("Nothing is mounted.");
  const about = (/** @type {api.Session} */ s) =>
    [s.host, `session ${s.id}`, s.version !== "unknown" && s.version].filter(Boolean).join(" · ");
  const row = (/** @type {api.Session} */ s) => [
    [el("span.name", s.mount_point || s.name), el("small", about(s))],
    sessionBadge(s), s.lease_left_ns > 0 ? seconds(s.lease_left_ns / 1e6) : "expired",
    s.dirty_bytes === null ? "unknown" : bytes(s.dirty_bytes)];
  return [folded("sessions", rows, (shown) => table(["Mount", "State", ">Lease", ">Dirty"], shown.map(row))),
    total > rowsFolded && empty(count(total, "session") + (total > rows.length ? "; dfs session ls lists them all." : ".")),
    absent > 0 && empty(`${count(absent, "mount is", "mounts are")} absent, which is no fault: a laptop may sleep. ` +
      "If one has crashed, dfs session evict ends its session.")];
}

/** @param {api.Locks} report */
function drawLocks({ locks, awaited, contended, truncated }) {
  /** @param {{path?: string, inode?: number, kind?: string}} l */
  const subject = (l) => l.path || (l.inode ? `inode ${l.inode}` : `${l.kind} lock`);
  const party = (/** @type {api.Client} */ p) =>
    el("p", el("span.name", p.name), ` · session ${p.id} `, p.state !== "active" && sessionBadge(p));
  /** @param {string} label @param {api.Party[] | null} list @param {number} total */
  const parties = (label, list, total) => !!list?.length &&
    [el("dt", label), el("dd", list.map(party), total > list.length && `and ${total - list.length} more`)];
  const longestWait = (/** @type {api.Lock} */ l) => Math.max(...(l.waiters ?? []).map((p) => p.waiting_ns));
  const wait = (/** @type {api.Lock} */ l) => el("li",
    el("div.title", el("b.name", subject(l)), badge("warn", duration(longestWait(l)))),
    el("dl.parties", parties("Held by", l.holders, l.holder_count), parties("Waiting", l.waiters, l.waiter_count)));
  const waits = (locks ?? []).filter((l) => l.waiters?.length);
  return [
    !!awaited?.length && [el("p", "All grants wait for these sessions to reconnect:"), awaited.map(party)],
    waits.length ? folded("locks", waits, (shown) => el("ul.rows", shown.map(wait))) :
      !awaited?.length && empty("Nobody waits for a lock."),
    truncated && empty("The list of locks is cut short."),
    !!contended?.length && table(["Most contended", ">Revokes per minute"],
      contended.slice(0, 3).map((f) => [el("span.name", subject(f)), f.revokes]))];
}

/** @param {api.Snapshot[]} list @param {api.SnapshotSummary | null} [summary] */
function drawSnapshots(list, summary) {
  const kept = Object.entries(summary?.schedule ?? {}).filter(([, n]) => n).map(([period, n]) => `${n} ${period}`);
  const row = (/** @type {api.Snapshot} */ s) => [
    [el("span.name", s.name || moment(s.time)), s.name && el("small", moment(s.time))],
    bytes(s.used_bytes), bytes(s.held_bytes)];
  return [
    summary?.error && el("p", badge("warn", "The schedule fails"), " ", summary.error),
    list.length ? folded("snapshots", list, (shown) => table(["Snapshot", ">Size", ">Held alone"], shown.map(row))) :
      empty("There are no snapshots."),
    list.length > 0 && !!summary?.held_bytes && empty(`Together they hold ${bytes(summary.held_bytes)}` +
      (summary.pool_held_bytes ? `, ${bytes(summary.pool_held_bytes)} of it in the pool.` : ".")),
    summary?.waits_until &&
      empty(`The next one waits for data to move to the pool, until ${moment(summary.waits_until)} at the latest.`),
    summary && empty(kept.length ? `The schedule keeps ${kept.join(", ")}.` : "No schedule is set.")];
}

/** @param {api.Status} status */
function drawJobs({ jobs }) {
  if (!jobs) return unreported();
  const row = (/** @type {api.Job} */ j) => [[el("span.name", j.name), el("small", `on ${j.node}`)],
    ["failed", "damaged", "overdue"].includes(j.state) ? badge("warn", j.state) : j.state,
    j.last_good ? moment(j.last_good) + (j.unread ? " (not read back)" : "") : "none"];
  return jobs.length ? table(["Job", "State", "Last good backup"], jobs.map(row)) : empty("There is no backup job.");
}

/** @param {api.Status} status */
function drawQuotas({ quotas }) {
  if (!quotas) return unreported();
  if (!quotas.length) return empty("No directory has a quota.");
  const fill = (/** @type {api.Quota} */ q) =>
    Math.max(q.limit_bytes && q.used_bytes / q.limit_bytes, q.limit_files && q.used_files / q.limit_files);
  const row = (/** @type {api.Quota} */ q) => el("li",
    el("div.title", el("span.name", q.path || `inode ${q.inode}`), q.counting && badge("warn", "counting")),
    meter(fill(q), 1, "Quota"),
    el("small", bytes(q.used_bytes), q.limit_bytes > 0 && ` of ${bytes(q.limit_bytes)}`, " · ",
      q.limit_files > 0 && `${q.used_files.toLocaleString("en")} of `, count(q.limit_files || q.used_files, "file")));
  return folded("quotas", [...quotas].sort((a, b) => fill(b) - fill(a)), (shown) => el("ul.rows", shown.map(row)));
}

/** @param {api.Status} status */
function drawEncryption({ encryption }) {
  if (!encryption) return null;
  const { mode, recovery, directories, notes, unlocks } = encryption;
  const row = (/** @type {api.Directory} */ d) => [
    [el("span.name", d.node), el("small", d.disk ? `disk ${d.disk}` : "store")],
    badge(directoryTones[d.state] ?? "unknown", d.state), d.openers];
  const latest = unlocks?.[0];
  return [
    el("p", unlockModes[mode], recovery && [" The recovery key has the public half ", el("code", recovery), "."]),
    folded("encryption", directories ?? [], (shown) => table(["Directory", "State", "Can be unlocked by"], shown.map(row))),
    latest && empty(`Last unlock: node ${latest.node} by ${latest.by}, from ${latest.from}, at ${moment(latest.time)}.`),
    notes?.map((note) => empty(`${sentence(note.cause)}. Next: ${note.next}.`))];
}

/** @param {api.Event[] | null} events */
function drawEvents(events) {
  const levelBadge = (/** @type {string} */ level) =>
    level === "warn" ? badge("warn", "warning") : level === "error" && badge("bad", "error");
  const row = (/** @type {api.Event} */ e) => el("li.event", el("time", moment(e.time)),
    el("div", levelBadge(e.level), " ", e.message, e.count > 1 && el("span.muted", ` ×${e.count}`),
      e.details && el("small", e.details.map((d) => `${d.key}=${d.value}`).join(" "))));
  return events?.length ? folded("events", events, (shown) => el("ul.rows", shown.map(row))) : empty("Nothing has happened yet.");
}

/**
 * drawPart shows what a part has, and marks what is old or missing.
 * @template Data @param {string} id @param {api.Part<Data>} part @param {(data: Data) => Child} draw
 */
function drawPart(id, part, draw) {
  const late = part.error || part.age_ms > staleMillis;
  const label = part.data ? `As of ${seconds(part.age_ms + Date.now() - state.receivedAt)} ago` : "Unavailable";
  const reason = part.error?.split(". ")[0] ?? "waiting for a reply"; // the verdict has the rest
  find(`#${id}`).classList.toggle("stale", Boolean(late));
  replace(find(`#${id} .note`), late && [badge("warn", label), " ", reason]);
  replace(find(`#${id} .content`), part.data ? draw(part.data) : !late && empty("Loading…"));
}

function draw() {
  const o = state.overview;
  drawVerdict(o?.status);
  replace(find("#freshness"), state.failure ?
    badge("warn", o ? `Stale since ${moment(state.receivedAt)}` : "No reply") : `Updated ${moment(state.receivedAt)}`);
  if (!o) return;
  const cluster = o.status.data?.cluster;
  replace(find("#identity"), cluster && `cluster ${cluster.slice(0, 8)} · `, o.node ? `seen from node ${o.node}` : "seen from dfs console");
  replace(find("#role"), o.admin ? "Read-only, with the role admin." :
    "Read-only, with the role monitor. Paths, snapshot names and the text of logged errors are for admins: see dfs console.");
  find("#folders").toggleAttribute("hidden", !o.folders);
  replace(find("#folders .content"), o.folders && drawFolders(o.folders));
  drawPart("protection", o.status, drawProtection);
  drawPart("nodes", o.status, (s) => el("ul.nodes", s.nodes.map((n) => drawNode(n, s.pool))));
  find("#encryption").toggleAttribute("hidden", !o.status.data?.encryption);
  drawPart("encryption", o.status, drawEncryption);
  replace(find("#charts .content"), drawCharts(o.history ?? []));
  drawPart("sessions", o.sessions, drawSessions);
  drawPart("locks", o.locks, drawLocks);
  drawPart("snapshots", o.snapshots, (list) => drawSnapshots(list, o.status.data?.snapshots));
  drawPart("jobs", o.status, drawJobs);
  drawPart("quotas", o.status, drawQuotas);
  replace(find("#events .content"), drawEvents(o.events));
}

let timer = 0;

async function poll() {
  try {
    const reply = await fetch(state.overview ? "api/overview" : "api/overview?recount", { signal: AbortSignal.timeout(requestMillis) });
    if (reply.ok) Object.assign(state, { overview: await reply.json(), receivedAt: Date.now(), failure: "" });
    else state.failure = (await reply.text()).trim().slice(0, 300) || `status ${reply.status}`;
  } catch {
    state.failure = state.overview?.node === "" ? "dfs console does not reply; run it again" :
      `${state.overview ? `node ${state.overview.node}` : "the node"} does not reply`;
  }
  clearTimeout(timer);
  timer = setTimeout(poll, document.hidden ? 15 * pollMillis : pollMillis);
  draw();
}

document.addEventListener("visibilitychange", () => document.hidden || poll());
document.addEventListener("click", ({ target }) => {
  const id = target instanceof Element && target.closest("button")?.closest("section")?.id;
  if (!id) return;
  if (!state.unfolded.delete(id)) state.unfolded.add(id);
  draw();
});
poll();
