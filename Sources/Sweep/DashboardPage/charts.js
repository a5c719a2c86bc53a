// Charts on a canvas: axes, hit testing, and the shapes that all plots draw.
"use strict";

// Maps values to pixels, with ticks at round numbers.
class Scale {
  // Covers all values and ends at round numbers. The lowest value is at pixel `start` and the highest value at `end`; `intervals` is the approximate
  // number of intervals between ticks.
  constructor(values, start, end, { isInteger = false, intervals = 4 } = {}) {
    let low = Infinity, high = -Infinity;
    for (const value of values) { if (value < low) low = value; if (value > high) high = value; }
    if (low > high) [low, high] = [0, 1];
    const isFraction = low >= 0 && high <= 1 && !isInteger;
    if (high - low <= Math.max(Math.abs(low), Math.abs(high)) * 1e-9) {
      const margin = low === 0 ? 0.5 : Math.abs(low) / 10;
      [low, high] = isInteger ? [low - 0.5, high + 0.5] : [low - margin, high + margin];
    }
    let step = Scale.roundStep((high - low) / intervals);
    if (isInteger) step = Math.max(1, step);
    else [low, high] = [Math.floor(low / step + 1e-9) * step, Math.ceil(high / step - 1e-9) * step];
    if (isFraction) [low, high] = [Math.max(0, low), Math.min(1, high)];
    Object.assign(this, { low, high, start, end });
    const decimals = Math.max(0, Math.ceil(-Math.log10(step) - 1e-9));
    this.ticks = [];
    for (let index = Math.ceil(low / step - 1e-9); index * step <= high + step * 1e-6; index += 1)
      this.ticks.push([index * step, (index * step).toFixed(decimals)]);
  }

  // The smallest number that is at least `minimum` and 1, 2 or 5 times a power of ten.
  static roundStep(minimum) {
    const power = 10 ** Math.floor(Math.log10(minimum));
    return ([1, 2, 5, 10].find((factor) => factor * power >= minimum * 0.999) ?? 10) * power;
  }

  position(value) { return this.start + ((value - this.low) / (this.high - this.low)) * (this.end - this.start); }
}

// A logarithmic scale for positive values, with ticks at powers of ten and, if these are few, between them.
class LogScale {
  constructor(values, start, end) {
    const [low, high] = [Math.min(...values) / 1.1, Math.max(...values) * 1.1];
    Object.assign(this, { low, high, start, end });
    const decades = Math.log10(high / low), decadeStep = Math.ceil(decades / 6);
    const factors = decades > 2.2 ? [1] : decades > 1.2 ? [1, 3] : decades > 0.7 ? [1, 2, 5] : [1, 1.5, 2, 3, 5, 7];
    const ticks = [];
    for (let exponent = Math.floor(Math.log10(low)); 10 ** exponent <= high; exponent += 1)
      if (exponent % decadeStep === 0) ticks.push(...factors.map((factor) => Number(`${factor}e${exponent}`)).filter((value) => value >= low && value <= high));
    const labeled = ticks.length > 1 ? ticks : new Scale([low, high], 0, 1).ticks.map(([value]) => value).filter((value) => value >= low && value <= high);
    this.ticks = labeled.map((value) => Number(value.toPrecision(6))).map((value) => [value, low < 0.005 ? value.toExponential() : String(value)]);
  }

  position(value) { return this.start + (Math.log(value / this.low) / Math.log(this.high / this.low)) * (this.end - this.start); }
}

// A scale on which the value k stands for the label with index k. Labels that do not fit are shortened, or left out if there are many.
class CategoryScale {
  constructor(labels, start, end, context) {
    Object.assign(this, { start, end, slotWidth: (end - start) / labels.length });
    const widthOf = (text) => context.measureText(text).width + 6;
    const step = Math.ceil(Math.min(48, Math.max(...labels.map(widthOf))) / this.slotWidth);
    const shortened = (label) => {
      let text = label;
      // The middle goes, since values often differ only at their ends.
      for (let length = label.length >> 1; length > 1 && widthOf(text) > step * this.slotWidth; length -= 1)
        text = `${label.slice(0, length - 1)}…${label.slice(1 - length)}`;
      return text;
    };
    this.ticks = labels.map((label, index) => [index, shortened(label)]).filter(([index]) => index % step === 0);
  }

  position(value) { return this.start + (value + 0.5) * this.slotWidth; }
}

const isDark = matchMedia("(prefers-color-scheme: dark)");
const themeColor = (name) => getComputedStyle(document.documentElement).getPropertyValue(name).trim();
const armColor = (arm) => (isDark.matches ? arm.dark_color : arm.light_color);

// Stores the width of each chart when the browser lays it out or resizes it. Reading the width while drawing would force another layout.
const chartByElement = new WeakMap();
const chartSizes = new ResizeObserver((entries) => {
  for (const { target, contentRect } of entries) {
    const chart = chartByElement.get(target);
    if (chart.width === contentRect.width) continue;
    chart.width = contentRect.width;
    chart.draw();
  }
});

// A canvas with a title, drawn again when its data or size changes.
// `makePlot` returns `{ height, summary, draw }` for a width, or `null` if there is no data. `draw(context, marks)` also adds a mark `{ x, y, text }`
// per point, which `showTooltip` needs. A click on a mark with a `trial` opens its log.
class Chart {
  constructor(title, makePlot) {
    Object.assign(this, { title, makePlot, marks: [], width: 0 });
    this.element = createElement("div", "chart");
    this.canvas = createElement("canvas");
    this.canvas.setAttribute("role", "img");
    this.element.append(createElement("h3", "", title), this.canvas);
    chartByElement.set(this.element, this);
    chartSizes.observe(this.element);
    this.canvas.addEventListener("pointermove", (event) => this.showTooltip(event));
    this.canvas.addEventListener("click", (event) => {
      const trial = this.markAt(event)?.trial;
      if (trial) openLog(trial);
    });
    this.canvas.addEventListener("pointerleave", () => setHidden(byID("tooltip"), true));
  }

  draw() {
    const width = this.width, plot = this.makePlot(width);
    setHidden(this.element, plot === null);
    this.marks = [];
    // A chart that was hidden has no width yet. It is drawn once it is laid out.
    if (plot === null || width === 0) return;
    const ratio = Math.max(1, devicePixelRatio);
    [this.canvas.width, this.canvas.height] = [Math.round(width * ratio), Math.round(plot.height * ratio)];
    if (this.canvas.style.height !== `${plot.height}px`) this.canvas.style.height = `${plot.height}px`;
    const context = this.canvas.getContext("2d");
    context.scale(ratio, ratio);
    context.font = `11.5px ${getComputedStyle(document.body).fontFamily}`;
    context.lineJoin = "round";
    plot.draw(context, this.marks);
    setLabel(this.canvas, `${this.title}: ${plot.summary}`);
    // Only tests use this number.
    setData(this.canvas, "marks", this.marks.length);
  }

  // The mark next to the pointer; `null` if there is none within 14 pixels.
  markAt(event) {
    const box = this.canvas.getBoundingClientRect();
    const [x, y] = [event.clientX - box.left, event.clientY - box.top];
    let nearest = null, minDistance = 14 ** 2;
    for (const mark of this.marks) {
      const distance = (mark.x - x) ** 2 + (mark.y - y) ** 2;
      if (distance < minDistance) [nearest, minDistance] = [mark, distance];
    }
    return nearest;
  }

  showTooltip(event) {
    const tooltip = byID("tooltip"), nearest = this.markAt(event);
    setHidden(tooltip, nearest === null);
    if (nearest === null) return;
    setText(tooltip, nearest.text);
    tooltip.style.left = `${Math.max(4, Math.min(event.clientX + 12, innerWidth - tooltip.offsetWidth - 4))}px`;
    tooltip.style.top = `${Math.max(4, event.clientY - tooltip.offsetHeight - 6)}px`;
  }
}

const drawLine = (context, points) => {
  context.beginPath();
  points.forEach(([x, y], index) => (index ? context.lineTo(x, y) : context.moveTo(x, y)));
  context.stroke();
};
const drawCircle = (context, x, y, radius, isFilled) => {
  context.beginPath();
  context.arc(x, y, radius, 0, 2 * Math.PI);
  if (isFilled) context.fill(); else context.stroke();
};
// Draws the labels of a vertical axis and its grid lines. Returns the pixel at which these begin.
const drawVerticalAxis = (context, scale, width) => {
  const left = Math.max(...scale.ticks.map(([, label]) => context.measureText(label).width)) + 8;
  [context.strokeStyle, context.fillStyle, context.lineWidth, context.textAlign] = [themeColor("--border"), themeColor("--secondary"), 1, "right"];
  for (const [value, label] of scale.ticks) {
    const y = Math.round(scale.position(value)) + 0.5;
    drawLine(context, [[left, y], [width, y]]);
    context.fillText(label, left - 5, y + 4);
  }
  return left;
};
// Draws the labels of a horizontal axis below `bottom`, and its vertical grid lines within each of `lineRanges`, `[top, bottom]`.
const drawHorizontalAxis = (context, scale, lineRanges, bottom, width) => {
  [context.strokeStyle, context.fillStyle, context.lineWidth, context.textAlign] = [themeColor("--border"), themeColor("--secondary"), 1, "center"];
  for (const [value, label] of scale.ticks) {
    const x = Math.round(scale.position(value)) + 0.5, halfWidth = context.measureText(label).width / 2;
    for (const [lineTop, lineBottom] of lineRanges) drawLine(context, [[x, lineTop], [x, lineBottom]]);
    context.fillText(label, Math.min(Math.max(halfWidth, x), width - halfWidth), bottom + 15);
  }
};
