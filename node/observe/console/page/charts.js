// The charts of the history. The plot is stretched to its box; the labels are HTML, so they keep their size.
import { bytes, duration, el, svg } from "./text.js";

/**
 * @import { Point } from "../overview"
 * @typedef {(point: Point) => number | undefined} Figure
 * @typedef {{title: string, format(n: number): string, ceiling(max: number): number, series: [string, Figure][]}} Chart
 */

const minute = 60e3;
const gapMillis = 25e3; // points further apart are not joined

/** @param {string} title @param {"commit" | "operation"} key @returns {Chart} */
const latency = (title, key) => ({
  title,
  format: duration,
  ceiling: (max) => roundUp(Math.max(max, 1e5), 10, [1, 2, 4, 6, 10]),
  series: [["99th percentile", (p) => p[key]?.p99], ["median", (p) => p[key]?.median]],
});

/** @type {Chart[]} */
const charts = [
  {
    title: "Throughput",
    format: (n) => `${bytes(n)}/s`,
    ceiling: (max) => roundUp(Math.max(max, 1024), 1024, [1, 2, 4, 10, 20, 40, 60, 100, 200, 400, 600, 1024]),
    series: [["written", (p) => p.written], ["read", (p) => p.read], ["store", (p) => p.committed]],
  },
  latency("Commit latency", "commit"),
  latency("Operation latency", "operation"),
];

/** @param {number} n @param {number} base @param {number[]} steps */
function roundUp(n, base, steps) {
  const unit = base ** Math.floor(Math.log(n) / Math.log(base));
  return unit * (steps.find((step) => step * unit >= n) ?? base);
}

/** runs splits a series where a figure is missing. @param {Point[]} points @param {Figure} figure */
function runs(points, figure) {
  /** @type {{time: number, value: number}[][]} */
  const all = [];
  points.forEach((p, i) => {
    const value = figure(p);
    if (value === undefined) return;
    const before = points[i - 1];
    if (!before || figure(before) === undefined || p.time - before.time > gapMillis) all.push([]);
    all[all.length - 1].push({ time: p.time, value });
  });
  return all;
}

/** @param {Chart} chart @param {Point[]} points @param {number} end @param {number} span */
function draw(chart, points, end, span) {
  const peak = Math.max(-1, ...chart.series.flatMap(([, figure]) => points.map((p) => figure(p) ?? -1)));
  const top = chart.ceiling(peak);
  const x = (/** @type {number} */ time) => (100 - (100 * (end - time)) / span).toFixed(2);
  const lines = chart.series.map(([, figure], i) => runs(points, figure).map((run) => {
    const line = run.map((p) => `${x(p.time)} ${(100 - (100 * p.value) / top).toFixed(2)}`).join("L");
    return [
      i === 0 && svg("path", { class: "area", d: `M${x(run[0].time)} 100L${line}V100z` }),
      svg("path", { class: `line series${i}`, d: `M${line}h.01` }),
    ];
  }));
  const legend = chart.series.map(([name, figure], i) => {
    const last = points.length ? figure(points[points.length - 1]) : undefined;
    return el("span", el(`i.key.series${i}`), name, el("b", last === undefined ? "–" : chart.format(last)));
  });
  const label = `${chart.title} in the last ${span / minute} minutes: ${peak < 0 ? "no data" : `peak ${chart.format(peak)}`}`;
  return el("figure.card",
    el("figcaption", el("h3", chart.title), el("p.legend", legend)),
    el("div.plot",
      el("div.scale", [top, top / 2, 0].map((n) => el("span", peak >= 0 && (n ? chart.format(n) : "0")))),
      svg("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", "aria-label": label },
        svg("path", { class: "grid", d: "M0 0H100M0 50H100M0 100H100" }), lines),
      peak < 0 && el("p.blank", "Nothing measured yet"),
      el("div.times", el("span", `${span / minute} min ago`), el("span", "now"))));
}

/** drawCharts widens the time axis to an hour as the history grows. @param {Point[]} history */
export function drawCharts(history) {
  const end = history.at(-1)?.time ?? 0;
  const covered = end - (history[0]?.time ?? 0);
  const span = Math.min(60, Math.max(2, Math.ceil((covered - 1000) / minute))) * minute;
  const points = history.filter((p) => end - p.time <= span);
  return charts.map((chart) => draw(chart, points, end, span));
}
