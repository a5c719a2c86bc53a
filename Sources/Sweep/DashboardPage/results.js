// Training curves and distributions of metrics, per experiment.
"use strict";

// By name of the experiment.
const results = new Map();
const makeResults = () => {
  results.clear();
  byID("results").replaceChildren(...dashboard.study.experiments.map((experiment) => {
    const section = createElement("section"), legend = createElement("ul", "legend"), grid = createElement("div", "charts");
    const placeholder = createElement("p", "secondary", "No model is finished yet.");
    section.append(createElement("h2", "", `Experiment ${experiment.name}`), legend, placeholder, grid);
    const result = { experiment, placeholder, charts: [], trialsByArm: new Map(), trialText: "", legendDots: [] };
    for (const arm of experiment.arms) {
      const item = createElement("li"), dot = createElement("i");
      dot.style.background = armColor(arm);
      result.legendDots.push([dot, arm]);
      item.append(dot, arm.name);
      legend.append(item);
    }
    const addChart = (title, makePlot) => result.charts.push(new Chart(title, makePlot));
    addChart("Validation accuracy by epoch (thick: median)",
      (width) => makeCurvePlot(experiment, (trial) => trial.validation_accuracy, result.trialsByArm, width));
    addChart("Validation loss by epoch (thick: median)",
      (width) => makeCurvePlot(experiment, (trial) => trial.validation_loss, result.trialsByArm, width));
    for (const metric of experiment.metrics)
      addChart(metric.title, (width) => makeStripPlot(experiment, metric, result.trialsByArm, width));
    grid.append(...result.charts.map((chart) => chart.element));
    results.set(experiment.name, result);
    return section;
  }));
};

// Draws the charts of each experiment whose results have changed.
const drawResults = () => {
  for (const result of results.values()) {
    const trials = dashboard.trials.filter((trial) =>
      trial.experiment === result.experiment.name && trial.validation_accuracy.length > 0);
    const text = JSON.stringify(trials);
    if (text === result.trialText) continue;
    result.trialText = text;
    result.trialsByArm = Map.groupBy(trials, (trial) => trial.arm);
    for (const chart of result.charts) chart.draw();
    setHidden(result.placeholder, result.charts.some((chart) => !chart.element.hidden));
  }
};

isDark.addEventListener("change", () => {
  for (const result of results.values()) {
    for (const [dot, arm] of result.legendDots) dot.style.background = armColor(arm);
    for (const chart of result.charts) chart.draw();
  }
  drawHeatmaps();
});
