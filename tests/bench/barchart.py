"""Bars that lie, in groups, on a logarithmic scale; looks like storechart.py's card."""

import math

from storechart import MARGIN, line, style, text

COLOURS = ("plain", "fast", "etcd", "postgresql", "dqlite")  # classes of the style, in the order of the series: two of ours, then others
LABEL, PLOT, NUMBER, BAR, GAP, TOP, FOOT = 250, 470, 60, 17, 30, 92, 56


def short(value):
    return "%.0f" % value if value >= 100 else "%.1f" % value if value >= 10 else "%.2g" % value


def draw(title, subtitle, groups, about, colours=COLOURS):
    """SVG. groups: [(name, [(series, value)])]; about: one line on how it was measured."""
    values = [v for _, bars in groups for _, v in bars if 0 < v < math.inf]
    if not values:
        raise ValueError("there is nothing to draw: nobody has a result")
    low, high = math.floor(math.log10(min(values)) - 0.2), math.log10(max(values))
    series = list(dict.fromkeys(name for _, bars in groups for name, _ in bars))
    width, height = 2 * MARGIN + LABEL + PLOT + NUMBER, TOP + sum(GAP + BAR * len(bars) for _, bars in groups) + FOOT
    left = MARGIN + LABEL

    def x(value):
        return left + PLOT * (math.log10(value) - low) / (high - low) if value > 0 else left

    out = ['<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%d" height="%d" role="img">' % (width, height, width, height),
           "<title>%s</title>" % title, style(), '<rect x="0.5" y="0.5" width="%d" height="%d" rx="12" class="card edge-line"/>' % (width - 1, height - 1),
           text(MARGIN, 44, title, "text h1"), text(MARGIN, 66, subtitle, "soft")]
    for power in range(low, math.floor(high) + 1):
        out += [line(x(10**power), TOP, x(10**power), height - FOOT, "grid"), text(x(10**power), TOP - 6, "%g" % 10**power, "soft num", "middle")]
    y = TOP
    for name, bars in groups:
        y += GAP
        out.append(text(MARGIN, y - 6, name, "text bold"))
        for who, value in bars:
            end = x(min(value, 10**high))
            out += [text(left - 10, y + 12, who, "soft", "end"),
                    '<rect x="%.1f" y="%.1f" width="%.1f" height="%d" rx="3" class="%s"/>' % (
                        left, y + 2, max(2, end - left), BAR - 4, colours[series.index(who) % len(colours)]),
                    text(end + 6, y + 12, "never" if math.isinf(value) else short(value), "text num")]
            y += BAR
    return "\n".join(out + [text(MARGIN, height - 18, about, "soft"), "</svg>\n"])
