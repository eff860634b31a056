"""Why a consumer gets nothing, or gets records again."""
