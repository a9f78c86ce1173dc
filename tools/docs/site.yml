# The settings of Zensical. build_site.py adds the navigation.
# A web font, repo_url, the offline plugin and Mermaid would each load something from another host.
site_name: Leasehold
docs_dir: pages
site_dir: site
validation: {invalid_links: true, invalid_link_anchors: true}
theme:
  font: false
  features: [content.code.copy, content.tabs.link, navigation.footer, navigation.sections, navigation.tabs, toc.follow]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, toggle: {icon: lucide/sun, name: Dark mode}}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, toggle: {icon: lucide/moon, name: Light mode}}
markdown_extensions:
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - pymdownx.tabbed: {alternate_style: true}
  - toc:
      permalink: true
      # The same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
