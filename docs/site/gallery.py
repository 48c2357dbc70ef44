"""Adds a grid of thumbnails to the gallery."""

import re

SECTION = re.compile(r'(?s)<h2 id="(?P<anchor>[^"]+)">(?P<title>.*?)<a .*?<img [^>]*src="(?P<figure>[^"]+)"')


def with_thumbnails(page: str) -> str:
    """Return the page's HTML with a card for each section, which shows its figure and title, above the first one."""
    cards = "".join(
        f'<a href="#{anchor}"><img alt="" src="{figure}">{title}</a>' for anchor, title, figure in SECTION.findall(page)
    )
    return page.replace("<h2 ", f'<nav class="thumbnails" data-search-exclude="true">{cards}</nav><h2 ', 1)
