<%@ page session="false" %>form
