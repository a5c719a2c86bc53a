/// Styles of figures, with literal colors because drawing programs don't support CSS variables in SVG files.
enum FigureStyle {
  static func css(_ palette: Palette) -> String {
    let text = palette.text.css
    let muted = palette.secondaryText.css
    let border = palette.border.css
    let background = palette.background.css
    // `on-dark` and `on-light` are for text on a colored cell; `frame` and `outline` are drawn around cells and masks.
    return """
      .plot { font-family: system-ui, -apple-system, "Segoe UI", Roboto, "Liberation Sans", Arial, sans-serif; }
      .plot text { font-size: 12px; fill: \(text); }
      .plot .panel-title { font-size: 13px; font-weight: 600; }
      .plot .value { font-size: 12px; font-weight: 600; }
      .plot .small { font-size: 10.5px; }
      .plot .tick, .plot .axis-title { fill: \(muted); }
      .plot .on-dark { fill: #ffffff; }
      .plot .on-light { fill: #14181d; }
      .grid { stroke: \(border); stroke-width: 1; stroke-opacity: 0.6; }
      .axis { stroke: \(muted); stroke-width: 1; }
      .threshold { stroke: \(muted); stroke-width: 1.2; stroke-dasharray: 5 4; }
      .mark { fill-opacity: 0.75; stroke-width: 1.1; }
      .hollow { fill: \(background); }
      .interval { stroke-width: 2.2; fill: none; }
      .mean { stroke-width: 3; }
      .cross { fill: none; stroke-width: 1.6; }
      .curve { fill: none; stroke-width: 1.3; stroke-opacity: 0.6; }
      .curve.excluded { stroke-dasharray: 2 3; stroke-opacity: 0.9; }
      .curve.main { stroke-width: 2.4; stroke-opacity: 1; }
      .interval.faint { stroke-width: 1.2; opacity: 0.45; }
      .pareto-front { fill: none; stroke: \(muted); stroke-width: 1.4; stroke-dasharray: 6 3; }
      .frame { fill: none; stroke: \(text); stroke-width: 2.5; }
      .swatch { stroke: \(muted); stroke-width: 0.6; }
      .image { fill: none; stroke: \(muted); stroke-width: 1; }
      .outline { fill: none; stroke: #ffffff; stroke-width: 0.9; }

      """
        // `ArmStyle` uses these classes.
        + palette.arms.enumerated().map { index, color in
          ".a\(index).fill { fill: \(color.css); }\n.a\(index).stroke { stroke: \(color.css); }\n"
        }.joined()
  }
}

/// Styles of the report for phones, laptops and A4 paper. They contain no `<` or `&`, which would need escaping, and no
/// URL, so that the report works offline.
enum StyleSheet {
  static let page =
    variables(.light) + layout + FigureStyle.css(.light) + """
      @media screen and (prefers-color-scheme: dark) {
      \(variables(.dark))\(FigureStyle.css(.dark))}

      """ + phoneAndPrint

  private static func variables(_ palette: Palette) -> String {
    """
    :root { color-scheme: light dark; --background: \(palette.background.css); --text: \(palette.text.css);
      --muted: \(palette.secondaryText.css);
      --border: \(palette.border.css); --surface: \(palette.surface.css); --link: \(palette.link.css);
      --warning: \(palette.warning.css); --highlight: \(palette.highlight.css); }

    """
  }

  private static let layout = """
    * { box-sizing: border-box; }
    html { font: 16px/1.5 system-ui, -apple-system, "Segoe UI", Roboto, "Helvetica Neue", "Liberation Sans",
      Arial, sans-serif;
      color: var(--text); background: var(--background); -webkit-text-size-adjust: 100%; }
    body { max-width: 1160px; margin: 0 auto; padding: 16px 24px 80px; }
    .overline { margin: 0; color: var(--muted); font-size: 0.9rem; }
    h1 { font-size: 1.55rem; line-height: 1.25; margin: 4px 0 8px; overflow-wrap: anywhere; text-wrap: pretty; }
    .lead { margin: 0 0 6px; font-size: 1.15rem; line-height: 1.35; max-width: none; }
    .subtitle { margin: 0; color: var(--muted); max-width: 120ch; }
    h2 { font-size: 1.35rem; line-height: 1.3; margin: 44px 0 10px; overflow-wrap: anywhere; }
    h3 { font-size: 1.05rem; margin: 26px 0 6px; overflow-wrap: anywhere; }
    p, li { max-width: 88ch; overflow-wrap: anywhere; }
    li { margin: 6px 0; }
    ul { padding-left: 22px; }
    code, pre { font-family: ui-monospace, SFMono-Regular, Menlo, Consolas, "Liberation Mono", monospace;
      font-size: 0.85em; }
    pre.file { background: var(--surface); border: 1px solid var(--border); border-radius: 6px; padding: 14px 18px;
      line-height: 1.45;
      white-space: pre-wrap; overflow-wrap: anywhere; }
    .warning { margin-top: 30px; padding: 2px 20px 6px; border-left: 5px solid #b87a00; border-radius: 4px;
      background: var(--warning); }
    #warnings { margin-top: 12px; }
    #warnings h2 { display: none; }
    #warnings ul { margin: 4px 0 0; padding-left: 10px; }
    #warnings li, #next p { max-width: none; }
    .warning h2 { margin: 10px 0 2px; font-size: 1.1rem; }
    .warning li { max-width: 110ch; }
    .note { color: var(--muted); font-size: 0.9rem; max-width: 110ch; }
    .muted { color: var(--muted); font-size: 0.88em; }
    .highlighted { color: var(--text); background: var(--highlight); padding: 0 4px; border-radius: 3px;
      font-weight: 600; }
    a { color: var(--link); }
    a:focus-visible, summary:focus-visible, .table:focus-visible, .panels:focus-visible {
      outline: 3px solid var(--link);
      outline-offset: 2px; }
    summary { cursor: pointer; padding: 10px 0; font-weight: 600; }
    details.section { border-top: 1px solid var(--border); }
    details.section:first-of-type { margin-top: 44px; }
    details.section:last-of-type { border-bottom: 1px solid var(--border); }
    summary h2 { display: inline; font-size: 1.1rem; margin: 0; }
    .table { overflow-x: auto; margin: 16px 0 4px; }
    .table + .note { margin: 0 0 26px; }
    table { border-collapse: collapse; min-width: min(100%, 34rem); font-size: 0.875rem; line-height: 1.35; }
    caption { caption-side: top; text-align: left; color: var(--muted); font-size: 0.9rem; padding-bottom: 8px;
      max-width: min(110ch, 100vw - 58px); }
    caption b, figcaption b { color: var(--text); }
    th, td { padding: 5px 14px 5px 0; text-align: left; vertical-align: top; border-bottom: 1px solid var(--border); }
    th { font-weight: 600; }
    thead th { vertical-align: bottom; border-bottom: 1.5px solid var(--muted); }
    tbody th { font-weight: 500; min-width: 8.5rem; max-width: 22rem; overflow-wrap: break-word; }
    .number { text-align: right; font-variant-numeric: tabular-nums; }
    td.number { white-space: nowrap; }
    td { max-width: 32rem; overflow-wrap: break-word; }
    td .muted, tbody th .muted { display: block; font-size: 0.8rem; }
    th:last-child, td:last-child { padding-right: 2px; }
    figure { margin: 18px 0 30px; }
    figcaption { color: var(--muted); font-size: 0.9rem; max-width: 130ch; margin-top: 8px; }
    .legend { list-style: none; display: flex; flex-wrap: wrap; gap: 2px 18px; margin: 0 0 8px; padding: 0;
      font-size: 0.9rem; }
    .legend li { margin: 0; }
    .key svg { vertical-align: -2px; margin-right: 6px; }
    td .key .muted, th .key .muted { display: inline; }
    .panels { display: flex; flex-wrap: wrap; gap: 18px 14px; align-items: flex-start; overflow-x: auto; }
    .finding .panels { gap: 14px 10px; }
    #verdict table { font-size: 1rem; min-width: min(100%, 56rem); }
    #verdict th, #verdict td { padding: 6px 22px 6px 0; }
    #verdict caption { caption-side: bottom; padding: 8px 0 0; }
    .outcome { white-space: nowrap; }
    .outcome.better, .outcome.worse { padding: 1px 8px; border-radius: 4px; color: #ffffff; background: #1a6b3c; }
    .outcome.worse { background: #b3261e; }
    .plot { flex: none; max-width: 100%; height: auto; }
    .plot.wide { max-width: none; }
    .panels .row { display: flex; gap: 0 10px; max-width: 100%; align-items: flex-start; break-inside: avoid; }
    .panels .row .plot { flex: 0 1 auto; min-width: 110px; max-width: none; }
    @media screen {
      .plot[tabindex] { cursor: zoom-in; }
      .plot[tabindex]:focus {
        position: fixed; inset: 0; z-index: 1; width: 100vw; height: 100vh; outline: 0; background: var(--background);
      }
      body:has(.plot:focus) main { pointer-events: none; }
      html:has(.plot:focus) { cursor: zoom-out; }
    }

    """

  private static let phoneAndPrint = """
    @media screen and (max-width: 600px) {
      body { padding: 16px 14px 60px; }
      h1 { font-size: 1.2rem; }
      .lead { font-size: 1.05rem; }
      h2 { margin-top: 34px; }
      .hidden-on-phones { display: none; }
      .warning { padding: 2px 12px 6px; }
      table { min-width: 100%; }
      tbody th { min-width: 0; }
      th, td { padding-right: 8px; }
      td .muted, #verdict td { white-space: normal; }
      #verdict table { font-size: 0.875rem; }
      #comparisons table { font-size: 0.75rem; }
      #comparisons th, #comparisons td { white-space: normal; overflow-wrap: anywhere; }
      #verdict th, #verdict td { padding-right: 8px; }
    }
    @page { size: A4; margin: 14mm 13mm; }
    @media print {
      html { font-size: 9.5pt; -webkit-print-color-adjust: exact; print-color-adjust: exact; }
      body { max-width: none; padding: 0; }
      h1 { font-size: 17pt; }
      h2 { margin-top: 20px; }
      h2, h3, caption, .legend, summary { break-after: avoid; }
      figcaption { break-before: avoid; }
      caption { break-inside: avoid; }
      .highlighted { padding: 0; }
      figure, .plot, tr, li, .warning { break-inside: avoid; }
      .table, .panels { overflow: visible; }
      table { font-size: 7.6pt; }
      th, td { padding-right: 6px; overflow-wrap: anywhere; }
      thead th { overflow-wrap: break-word; }
      td.number { white-space: normal; overflow-wrap: normal; }
      tbody th { min-width: 0; overflow-wrap: anywhere; }
      td .muted, tbody th .muted { font-size: 6.8pt; }
      .dense table { font-size: 6pt; }
      .dense th, .dense td { padding-right: 4px; }
      .dense td .muted { font-size: 5.4pt; }
      .panels { gap: 10px 8px; }
      .finding .panels { gap: 8px 10px; }
      .plot { max-width: calc(50% - 5px); }
      .plot.narrow { max-width: calc(33.3% - 6px); }
      .plot.column { max-width: calc(20% - 9px); }
      .plot.wide { max-width: 100%; }
      .panels .row { flex-wrap: wrap; }
      .panels .row .plot { flex-basis: 130px; }
      .table { break-inside: avoid; }
      .table.long { break-inside: auto; }
      thead { display: table-header-group; }
      details.collapsed:not([open]), .download { display: none; }
      details.section { border: 0; }
      details.section summary { list-style: none; }
      details.expanded-in-print::details-content { content-visibility: visible; display: block; }
    }

    """
}
