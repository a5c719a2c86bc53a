// Setters that leave unchanged elements alone, and functions that format numbers and durations.
"use strict";

const byID = (id) => document.getElementById(id);
const createElement = (name, className, text) => {
  const element = document.createElement(name);
  if (className) element.className = className;
  if (text !== undefined) element.textContent = text;
  return element;
};
const setText = (element, text) => { if (element.textContent !== text) element.textContent = text; };
const setData = (element, name, value) => {
  if (value === undefined || value === null || value === false) {
    if (name in element.dataset) delete element.dataset[name];
  } else if (element.dataset[name] !== String(value)) element.dataset[name] = value;
};
const setHidden = (element, isHidden) => { if (element.hidden !== isHidden) element.hidden = isHidden; };
const setLabel = (element, text) => {
  if (element.getAttribute("aria-label") !== text) element.setAttribute("aria-label", text);
};
const setWidth = (element, width) => { if (element.style.width !== width) element.style.width = width; };

const isNumber = (value) => typeof value === "number" && Number.isFinite(value);
const formatNumber = (value, digits = 3) => (isNumber(value) ? value.toPrecision(digits).replace(/e([+-])0?/, "e$1") : "");
// The text of a swept setting. As in `SettingColumn.Value.shortText` in Swift, long numbers have four significant digits.
const formatSetting = (text = "") => (text.length > 8 && isNumber(Number(text)) ? formatShortNumber(Number(Number(text).toPrecision(4))) : text);
const formatShortNumber = (value) => (value !== 0 && Math.abs(value) < 1e-4 ? value.toExponential().replace(/e-(\d)$/, "e-0$1") : String(value));
const formatRate = (value) => (value < 10 ? value.toFixed(1) : String(Math.round(value)));
const formatFraction = (value) => (!isNumber(value) ? "" : value > 0 && value < 0.0005 ? value.toExponential(0) : value.toFixed(3));
const formatPercent = (fraction) => `${Math.round(100 * fraction)} %`;
const formatCount = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;
// The same text as `formattedDuration` in Swift; a test compares them.
const formatDuration = (seconds) => {
  if (!(seconds >= 0 && seconds < 1e9)) return "unknown";
  const tenths = Math.round(seconds * 10) / 10, whole = Math.round(seconds);
  const twoDigits = (number) => String(number).padStart(2, "0");
  if (tenths < 10 && !Number.isInteger(tenths)) return `${tenths} s`;
  if (whole < 60) return `${whole} s`;
  if (whole < 3600) return `${Math.floor(whole / 60)} min ${twoDigits(whole % 60)} s`;
  return `${Math.floor(whole / 3600)} h ${twoDigits(Math.floor((whole % 3600) / 60))} min`;
};

const mean = (values) => values.length === 0 ? undefined : values.reduce((sum, value) => sum + value) / values.length;

const median = (values) => {
  if (values.length === 0) return undefined;
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  return sorted.length % 2 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2;
};
